using Patroni.Raft.Api.Handover;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

public sealed class ScheduleTests
{
    private static readonly DateTimeOffset Now = new(2026, 11, 23, 9, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("2039-09-24T12:00+00", "2039-09-24T12:00:00+00:00")]
    [InlineData("2039-09-24T12:00:00Z", "2039-09-24T12:00:00+00:00")]
    [InlineData("2039-09-24 12:00:00 +02:00", "2039-09-24T12:00:00+02:00")]
    [InlineData("2039-09-24T12:00:00.25-0330", "2039-09-24T12:00:00.250000-03:30")]
    [InlineData("20390924T120000Z", "2039-09-24T12:00:00+00:00")]
    [InlineData("2039-09-24 12:00 UTC", "2039-09-24T12:00:00+00:00")]
    [InlineData("2026-11-23T09:00:00+00:00", "2026-11-23T09:00:00+00:00")]
    [InlineData("2039-09-24T12:00+1", "2039-09-24T12:00:00+01:00")]
    // What Patroni's parser reads besides, with what it makes of it.
    [InlineData("2031-07-25 20:09:00 UTC", "2031-07-25T20:09:00+00:00")]
    [InlineData("2031-07-25 20:09 GMT", "2031-07-25T20:09:00+00:00")]
    [InlineData("2031-7-5, 20:09 UTC", "2031-07-05T20:09:00+00:00")]
    [InlineData("2031/07/25 20:09 UTC", "2031-07-25T20:09:00+00:00")]
    [InlineData("2031.07.25 20:09:00,5 +02", "2031-07-25T20:09:00.500000+02:00")]
    [InlineData("2031-07-25 20 UTC", "2031-07-25T20:00:00+00:00")]
    [InlineData("2031-07-25 8:09 PM UTC", "2031-07-25T20:09:00+00:00")]
    [InlineData("2031-07-25 12:30 am UTC", "2031-07-25T00:30:00+00:00")]
    [InlineData("2031-07-25 8pm -03:00", "2031-07-25T20:00:00-03:00")]
    [InlineData("20310725 2009Z", "2031-07-25T20:09:00+00:00")]
    [InlineData("Fri Jul 25 20:09:00 UTC 2031", "2031-07-25T20:09:00+00:00")]
    [InlineData("Fri 25 Jul 2031 08:09:00 PM UTC", "2031-07-25T20:09:00+00:00")]
    [InlineData("Fri, 25 Jul 2031 20:09:00 +0000", "2031-07-25T20:09:00+00:00")]
    [InlineData("Friday, July 25, 2031 8:09 PM UTC", "2031-07-25T20:09:00+00:00")]
    [InlineData("25th July 2031 20:09 UTC", "2031-07-25T20:09:00+00:00")]
    [InlineData("25-Jul-2031 20:09 UTC", "2031-07-25T20:09:00+00:00")]
    [InlineData("07/25/2031 20:09 UTC", "2031-07-25T20:09:00+00:00")]
    [InlineData("25.07.2031 20:09 UTC", "2031-07-25T20:09:00+00:00")]
    [InlineData("20:09 UTC", "2026-11-23T20:09:00+00:00")]
    [InlineData("8pm +02:00", "2026-11-23T20:00:00+02:00")]
    public void Times_with_an_offset(string text, string expected)
    {
        Schedule schedule = Schedule.Parse(text, "switchover", Now);
        Assert.Equal((0, expected), (schedule.Status, schedule.Text));
    }

    [Theory]
    [InlineData("2026-11-23T08:59:59+00:00", 422)]
    [InlineData("2026-11-23T10:00:00+02:00", 422)]
    [InlineData("2039-09-24", 400)]
    [InlineData("2039-09-24T12:00", 400)]
    [InlineData("2039-13-24T12:00Z", 422)]
    [InlineData("2039-09-24T25:00Z", 422)]
    [InlineData("2039-09-24TZ", 422)]
    [InlineData("2039-09-24T12:00+99", 422)]
    [InlineData("\u0662\u0660\u0663\u0669-09-24T12:00Z", 422)]
    // Two people read these differently, and Patroni's parser reads UTC+3 as three hours behind UTC.
    [InlineData("01.02.2031 20:09 UTC", 422)]
    [InlineData("2031-07-25 20:09 UTC+3", 422)]
    [InlineData("Thu Jul 25 20:09:00 UTC 2031", 422)]
    [InlineData("2031-07-25 20:09 CEST", 422)]
    [InlineData("2031-07-25 13:00 pm UTC", 422)]
    [InlineData("2031-02-30 20:09 UTC", 422)]
    [InlineData("Jul 25 20:09 UTC", 422)]
    [InlineData("20", 422)]
    [InlineData("20:09", 400)]
    [InlineData("08:59 UTC", 422)]
    [InlineData("0001-01-01T00:00:00+14:00", 422)]
    [InlineData("9999-12-31T23:59:59-14:00", 422)]
    [InlineData("", 422)]
    [InlineData("T", 422)]
    [InlineData("tomorrow", 422)]
    [InlineData("2039-09-24T12:00:00+00:00:00", 422)]
    public void Times_that_are_refused(string text, int status) => Assert.Equal(status, Schedule.Parse(text, "switchover", Now).Status);
}
