using System.Globalization;
using Patroni.Raft.Postgres.Backups;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>The time zone in which the next backup gets its label.</summary>
public sealed class LabelClockTests
{
    [Theory]
    [InlineData("20270101-205900F", "12:00:00+00:00", "LABEL-09:00")]
    [InlineData("20270101-205900F", "21:00:00+09:00", null)]
    [InlineData("20261231-010000F_20270101-123000D.manifest.gz", "12:00:10+00:00", "LABEL-00:30")]
    [InlineData("20270101-100000F", "04:00:00-08:00", "LABEL+01:59")]
    [InlineData("20270101-120000F", "12:00:00.500+00:00", null)]
    [InlineData("20990101-000000F", "12:00:00+00:00", null)]
    [InlineData("backup.info", "12:00:00+00:00", null)]
    public void The_zone_changes_only_if_the_local_time_gives_no_later_label(string name, string now, string? zone) =>
        Assert.Equal(zone, LabelClock.ZoneFor(["latest", name], DateTimeOffset.Parse($"2027-01-01 {now}", CultureInfo.InvariantCulture)));
}
