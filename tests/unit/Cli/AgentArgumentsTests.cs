using Patroni.Raft.Cli.Parsing;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

public sealed class AgentArgumentsTests
{
    [Theory]
    [InlineData("-c a.yml run", "run a.yml")]
    [InlineData("-c a.yml run --name n", "run a.yml --name n")]
    [InlineData("-c a.yml run b.yml", "run b.yml")]
    [InlineData("-c a.yml run --name n b.yml", "run --name n b.yml")]
    [InlineData("witness -c a.yml --validate-config b.yml", "witness --validate-config b.yml")]
    public void The_config_argument_takes_precedence_in_any_position(string given, string expected) =>
        Assert.Equal(expected, string.Join(' ', AgentArguments.Normalize(given.Split(' '))));
}
