using System.Globalization;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>
/// Chooses the time zone of a backup. pgBackRest makes the label from the local time, and refuses a label that is not
/// later than all others. That happens after a move to the west, and when the clocks are set back in autumn.
/// </summary>
public static class LabelClock
{
    private const string Format = "yyyyMMdd-HHmmss";
    private static readonly TimeSpan LargestOffset = TimeSpan.FromHours(24);

    /// <summary>The value of <c>TZ</c> that gives a later label; null if the local time does, or if no zone does.</summary>
    /// <param name="names">The names that begin with the labels of existing and expired backups.</param>
    /// <param name="now">The time, with the local offset.</param>
    public static string? ZoneFor(IEnumerable<string> names, DateTimeOffset now)
    {
        DateTime? newest = names.SelectMany(static name => name.Split('_')).Max(TimeOf);
        if (!(newest > now.DateTime)) return null;
        TimeSpan ahead = TimeSpan.FromMinutes(Math.Floor((newest.Value - now.UtcDateTime).TotalMinutes) + 1);
        // POSIX counts the offset to the west.
        return ahead >= LargestOffset ? null : $"LABEL{(ahead > TimeSpan.Zero ? '-' : '+')}{ahead:hh\\:mm}";
    }

    private static DateTime? TimeOf(string part) =>
        part.Length > Format.Length
        && DateTime.TryParseExact(part[..Format.Length], Format, CultureInfo.InvariantCulture, DateTimeStyles.None, out DateTime time)
            ? time
            : null;
}
