using System.CommandLine;
using System.Text.RegularExpressions;
using Patroni.Raft.Api.Handover;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Restoring;

/// <summary>Reads the recovery targets of <c>restore</c> and <c>init --from-repo</c>. A target is never guessed.</summary>
internal static partial class TargetOptions
{
    private const string Example = "'2027-01-02 14:05:00+01'";

    /// <summary>The value of an option, or null without the option. An unset shell variable must not mean "everything".</summary>
    public static string? Text(ParseResult parsed, Option<string?> option) => parsed.GetValue(option) is { } text && text.Trim().Length == 0
        ? throw new CliException($"Invalid value for '{option.Name}': it is empty.", 2)
        : parsed.GetValue(option);

    /// <summary>The WAL position of an option, or null without the option.</summary>
    public static Lsn? Position(ParseResult parsed, Option<string?> option) => Text(parsed, option) is not { } text ? null
        : Lsn.TryParse(text.Trim(), out Lsn position) && position.IsValid ? position
        : throw new CliException($"Invalid value for '{option.Name}': '{text}' is not a WAL position such as 0/3000060.", 2);

    /// <summary>Reads a time. It is null for a missing or empty text, and for "now".</summary>
    /// <param name="text">A time with an offset, UTC, an abbreviation of the zone, or none of these.</param>
    /// <param name="zone">The time zone of this machine.</param>
    /// <exception cref="CliException">The text is no time, or has several meanings.</exception>
    public static DateTimeOffset? Time(string? text, TimeZoneInfo zone)
    {
        if (string.IsNullOrEmpty(text) || text == "now") return null;
        DateTimeOffset now = TimeZoneInfo.ConvertTime(DateTimeOffset.UtcNow, zone);
        if (WrittenTime.Parse(text, now) is { } written)
            return written.Offset is { } offset ? new(written.Local, offset) : InZone(text, written.Local, zone, null);
        return Abbreviation().Match(text) is { Success: true } word
            && WrittenTime.Parse(text.Remove(word.Index, word.Length), now) is { Offset: null, Local: var local }
                ? InZone(text, local, zone, word.Value.Trim())
                : throw new CliException($"Cannot read the time '{text}'. Write it as in {Example}.");
    }

    private static DateTimeOffset InZone(string text, DateTime local, TimeZoneInfo zone, string? abbreviation)
    {
        if (local.Year is 1 or 9999) throw new CliException($"The time '{text}' is out of range. Check the year.");
        TimeSpan[] offsets = zone.IsInvalidTime(local) ? []
            : zone.IsAmbiguousTime(local) ? zone.GetAmbiguousTimeOffsets(local)
            : [zone.GetUtcOffset(local)];
        DateTimeOffset[] meanings =
        [
            .. from offset in offsets
               let time = new DateTimeOffset(local, offset)
               let name = zone.IsDaylightSavingTime(time) ? zone.DaylightName : zone.StandardName
               where abbreviation is null || abbreviation.Equals(name, StringComparison.OrdinalIgnoreCase)
               select time,
        ];
        if (meanings is [var only]) return only;
        string cause = meanings.Length > 1 ? $"it occurs twice in this machine's time zone {zone.Id}, when the clocks are set back"
            : offsets.Length == 0 ? $"the clocks of this machine's time zone {zone.Id} skip it"
            : $"several time zones can use one abbreviation, and this machine's zone {zone.Id} does not use {abbreviation} at that time";
        throw new CliException($"The time '{text}' is ambiguous: {cause}. Give the offset from UTC, as in {Example}.");
    }

    // The output of date has the year after the zone.
    [GeneratedRegex(@" [A-Za-z]{2,6}(?=(?: [0-9]{4})? *$)")]
    private static partial Regex Abbreviation();
}
