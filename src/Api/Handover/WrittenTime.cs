using System.Globalization;
using System.Text.RegularExpressions;

namespace Patroni.Raft.Api.Handover;

/// <summary>
/// A point in time as people and programs write it: ISO 8601, what <c>date</c> prints, months by name, 12 hours with am and pm. What Patroni's parser
/// (dateutil) reads is read alike, but for texts that two people read differently: 01.02.2031, 3:00 UTC+3, a weekday that the date does not have.
/// </summary>
/// <param name="Local">Date and time of day.</param>
/// <param name="Offset">How far that is ahead of UTC; null when the text names no time zone.</param>
public readonly partial record struct WrittenTime(DateTime Local, TimeSpan? Offset)
{
    /// <summary>Longer texts are none: what is sent here may be as long as a request.</summary>
    private const int LongestText = 80;

    private static readonly TimeSpan LargestOffset = TimeSpan.FromHours(14);

    /// <summary>Reads a text; null when it is no time, or an ambiguous one.</summary>
    /// <param name="text">The text.</param>
    /// <param name="now">The day of a time of day alone is today.</param>
    public static WrittenTime? Parse(string text, DateTimeOffset now)
    {
        if (text.Length > LongestText || Shape().Match(text) is not { Success: true } match) return null;
        if (TimeOfDay(match) is not { } time || !TryReadOffset(match, out TimeSpan? offset)) return null;
        DateOnly? day = match.Groups["date"].Success ? Day(match) : match.Groups["year"].Success || match.Groups["hour"].Length == 0 ? null
            : DateOnly.FromDateTime(now.ToOffset(offset ?? now.Offset).DateTime);
        if (day is not { } date) return null;
        Group weekday = match.Groups["weekday"];
        if (weekday.Success && !date.DayOfWeek.ToString().StartsWith(weekday.Value, StringComparison.OrdinalIgnoreCase)) return null;
        DateTime local = date.ToDateTime(time);
        long utc = local.Ticks - (offset ?? TimeSpan.Zero).Ticks;
        return utc >= DateTime.MinValue.Ticks && utc <= DateTime.MaxValue.Ticks ? new(local, offset) : null;
    }

    private static DateOnly? Day(Match match)
    {
        // A year stands before the time or behind it, as in the output of date.
        if (match.Groups["year"].Captures.Count != 1) return null;
        int year = Number(match, "year"), month = Number(match, "month"), day = Number(match, "day");
        if (match.Groups["name"].Success)
            month = 1
                + Array.FindIndex(CultureInfo.InvariantCulture.DateTimeFormat.AbbreviatedMonthNames,
                    name => name.Equals(match.Groups["name"].Value, StringComparison.OrdinalIgnoreCase));
        if (match.Groups["one"].Success)
        {
            int one = Number(match, "one"), two = Number(match, "two");
            if (one <= 12 && two <= 12 && one != two) return null;
            (day, month) = one > 12 ? (one, two) : (two, one);
        }
        return year >= 1 && month is >= 1 and <= 12 && day >= 1 && day <= DateTime.DaysInMonth(year, month) ? new(year, month, day) : null;
    }

    /// <summary>The time of day; midnight when the text has only a date.</summary>
    private static TimeOnly? TimeOfDay(Match match)
    {
        int hour = Number(match, "hour"), minute = Number(match, "minute"), second = Number(match, "second");
        if (match.Groups["half"].Success)
        {
            if (hour is < 1 or > 12) return null;
            hour = (hour % 12) + (match.Groups["half"].Value is "p" or "P" ? 12 : 0);
        }
        // An hour alone could be a day.
        else if (!match.Groups["date"].Success && !match.Groups["minute"].Success) return null;
        if (hour > 23 || minute > 59 || second > 59) return null;
        string fraction = match.Groups["fraction"].Value.PadRight(7, '0')[..7];
        return new TimeOnly(hour, minute, second).Add(TimeSpan.FromTicks(int.Parse(fraction, CultureInfo.InvariantCulture)));
    }

    private static bool TryReadOffset(Match match, out TimeSpan? offset)
    {
        offset = match.Groups["utc"].Success ? TimeSpan.Zero : null;
        if (!match.Groups["sign"].Success) return true;
        var ahead = new TimeSpan(Number(match, "hours"), Number(match, "minutes"), 0);
        offset = match.Groups["sign"].Value == "-" ? -ahead : ahead;
        return ahead <= LargestOffset && Number(match, "minutes") <= 59;
    }

    private static int Number(Match match, string group) =>
        match.Groups[group] is { Success: true, Value: var digits } ? int.Parse(digits, NumberStyles.None, CultureInfo.InvariantCulture) : 0;

    // [0-9], because \d also means the digits of other scripts, which are no numbers to the parser.
    [GeneratedRegex("""
        ^ \s* (?: (?<weekday> mon | tue | wed | thu | fri | sat | sun ) [a-z]* \.? ,? \s+ )?
        (?: (?<date>
                (?<year>[0-9]{4}) (?<mark>[-/.]) (?<month>[0-9]{1,2}) \k<mark> (?<day>[0-9]{1,2})
              | (?<year>[0-9]{4}) (?<month>[0-9][0-9]) (?<day>[0-9][0-9])
              | (?<one>[0-9]{1,2}) (?<mark>[-/.]) (?<two>[0-9]{1,2}) \k<mark> (?<year>[0-9]{4})
              | (?<day>[0-9]{1,2}) (?: st | nd | rd | th )? [\s-] (?<name> jan | feb | mar | apr | may | jun | jul | aug | sep | oct | nov | dec ) [a-z]* \.? ,? [\s-] (?<year>[0-9]{4})
              | (?<name> jan | feb | mar | apr | may | jun | jul | aug | sep | oct | nov | dec ) [a-z]* \.? \s+ (?<day>[0-9]{1,2}) (?: st | nd | rd | th )? (?: ,? \s+ (?<year>[0-9]{4}) )?
            )
            (?: (?: t | ,? \s+ ) (?=[0-9]) | \s* $ )
        )?
        (?:
            (?: (?<hour>[0-9]{1,2}) (?: : (?<minute>[0-9][0-9]) (?: : (?<second>[0-9][0-9]) (?: [.,] (?<fraction>[0-9]+) )? )? )? (?: \s* (?<half>[ap]) \.? m \.? )?
              | (?<hour>[0-9][0-9]) (?<minute>[0-9][0-9]) (?: (?<second>[0-9][0-9]) (?: [.,] (?<fraction>[0-9]+) )? )?
            )
            (?: \s* (?: (?<utc> z | utc | gmt ) | (?<sign>[+-]) (?<hours>[0-9]{1,2}) (?: :? (?<minutes>[0-9][0-9]) )? ) )?
        )?
        (?: \s+ (?<year>[0-9]{4}) )? \s* $
        """, RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture)]
    private static partial Regex Shape();
}
