using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Restoring;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>Recovery targets as PostgreSQL's log and <c>date</c> print them, on a machine in Berlin.</summary>
public sealed class TargetOptionsTests
{
    private static readonly TimeZoneInfo Berlin = TimeZoneInfo.FindSystemTimeZoneById("Europe/Berlin");

    [Theory]
    [InlineData("2027-01-02 14:05:00 CET", "01-02 13:05")]
    [InlineData("2027-01-02 14:05:00.123 UTC", "01-02 14:05")]
    [InlineData("2027-01-02 14:05:00 -03", "01-02 17:05")]
    [InlineData("2027-01-02 14:05:00", "01-02 13:05")]
    [InlineData("Sat Jan  2 02:05:00 PM CET 2027", "01-02 13:05")]
    [InlineData("2026-10-25 02:30:00 CEST", "10-25 00:30")]
    [InlineData("2026-10-25 02:30:00 cet", "10-25 01:30")]
    public void A_time_with_one_meaning_is_read(string text, string utc) =>
        Assert.Equal(utc, $"{TargetOptions.Time(text, Berlin)!.Value.UtcDateTime:MM-dd HH:mm}");

    [Theory]
    [InlineData("2027-01-02 14:05:00 IST", "IST")]
    [InlineData("2027-07-02 14:05:00 CET", "does not use CET")]
    [InlineData("2026-10-25 02:30:00", "twice")]
    [InlineData("2026-03-29 02:30:00", "skip")]
    [InlineData("2027-01-02 14:05:00+02 CET", "Cannot read")]
    [InlineData("0001-01-01 00:00:00", "range")]
    public void Any_other_time_is_refused_with_its_cause(string text, string cause) =>
        Assert.Contains(cause, Assert.Throws<CliException>(() => TargetOptions.Time(text, Berlin)).Message);
}
