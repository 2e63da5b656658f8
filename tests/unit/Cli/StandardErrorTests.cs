using Microsoft.Extensions.Logging;
using Patroni.Raft.Cli;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>Priorities are for the journal alone.</summary>
public sealed class StandardErrorTests
{
    [Theory]
    [InlineData("8:4711", "socket:[4711]", true)]
    [InlineData("8:4711", "socket:[4712]", false)]
    [InlineData("8:4711", "/var/log/patroni.log", false)]
    [InlineData("8:4711", null, false)]
    [InlineData("4711", "socket:[4711]", false)]
    [InlineData("8:", "socket:[]", false)]
    [InlineData("", "socket:[4711]", false)]
    [InlineData(null, "socket:[4711]", false)]
    public void Only_the_very_socket_of_the_variable_is_the_journal(string? stream, string? target, bool expected) =>
        Assert.Equal(expected, StandardError.IsJournal(stream, target));

    [Theory]
    [InlineData(LogLevel.Critical, "<2>a\n<2> at b\n")]
    [InlineData(LogLevel.Error, "<3>a\n<3> at b\n")]
    [InlineData(LogLevel.Warning, "<4>a\n<4> at b\n")]
    [InlineData(LogLevel.Information, "<6>a\n<6> at b\n")]
    [InlineData(LogLevel.Debug, "<7>a\n<7> at b\n")]
    public void Each_line_has_its_priority_for_the_journal_and_none_for_others(LogLevel level, string expected)
    {
        Assert.Equal(expected, Written(level, isJournal: true));
        Assert.Equal("a\n at b\n", Written(level, isJournal: false));
    }

    private static string Written(LogLevel level, bool isJournal)
    {
        using var target = new StringWriter();
        new StandardError(target, isJournal).Write(level, "a\n at b");
        return target.ToString();
    }
}
