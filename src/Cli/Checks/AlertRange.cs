using System.Globalization;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Checks;

/// <summary>
/// A threshold as Nagios plugins write it, <c>[@][start:][end]</c>: alerts outside of the range, or with <c>@</c> inside of it. <c>10</c> is 0 to 10,
/// <c>2:</c> at least 2, <c>~:5</c> at most 5.
/// </summary>
/// <param name="Start">Smallest value of the range; null for none.</param>
/// <param name="End">Largest value of the range; null for none.</param>
/// <param name="Inside">Whether values in the range alert.</param>
internal sealed record AlertRange(decimal? Start, decimal? End, bool Inside)
{
    /// <summary>Whether a value alerts.</summary>
    public bool Alerts(decimal value) => (value >= (Start ?? decimal.MinValue) && value <= (End ?? decimal.MaxValue)) == Inside;

    /// <summary>Reads one; null when it is none. Sizes may have units: <c>16MB</c>.</summary>
    public static AlertRange? Parse(string text, bool ofSizes)
    {
        var inside = text.StartsWith('@');
        string[] parts = (inside ? text[1..] : text).Split(':');
        if (parts is not ([_] or [_, _])) return null;
        var (start, end) = parts is [var from, var to] ? (from, to) : ("", parts[0]);
        if (parts.Length == 1 && end.Length == 0) return null;
        decimal? first = start == "~" ? null : start.Length == 0 ? 0 : Number(start, ofSizes), last = end.Length == 0 ? null : Number(end, ofSizes);
        var isRead = (first is not null || start == "~") && (last is not null || end.Length == 0) && !(first > last);
        return isRead ? new(first, last, inside) : null;
    }

    /// <summary>As in the performance data: without units.</summary>
    public override string ToString() =>
        (Inside ? "@" : "") + (Start is null ? "~:" : Start == 0 && End is not null ? "" : Written(Start) + ":") + Written(End);

    private static string Written(decimal? value) => value?.ToString(CultureInfo.InvariantCulture) ?? "";

    private static decimal? Number(string text, bool isSize)
    {
        var value = new SettingScalar(text, SettingScalarKind.Text);
        return isSize ? SettingReader.Bytes(value) : SettingReader.Number(value);
    }
}
