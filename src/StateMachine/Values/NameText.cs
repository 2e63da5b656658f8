namespace Patroni.Raft.StateMachine.Values;

/// <summary>Turns identifiers that are already standard terms into words for messages.</summary>
public static class NameText
{
    /// <summary>Formats <c>InCrashRecovery</c> as <c>in crash recovery</c>.</summary>
    public static string Words(Enum value) => Words(value.ToString());

    /// <inheritdoc cref="Words(Enum)"/>
    public static string Words(string name) =>
        string.Concat(name.Select(static (letter, i) => $"{(char.IsUpper(letter) && i > 0 ? " " : "")}{char.ToLowerInvariant(letter)}"));
}
