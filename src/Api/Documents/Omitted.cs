namespace Patroni.Raft.Api.Documents;

/// <summary>Turns values into null, so that a response leaves their keys out.</summary>
internal static class Omitted
{
    public static bool? IfFalse(bool value) => value ? true : null;

    public static bool? IfTrue(bool value) => value ? null : false;

    public static string? IfEmpty(string value) => value.Length > 0 ? value : null;

    public static IReadOnlyList<T>? IfEmpty<T>(IEnumerable<T> items) => items.ToList() is { Count: > 0 } list ? list : null;
}
