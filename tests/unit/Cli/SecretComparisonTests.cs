using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Output;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

public sealed class SecretComparisonTests
{
    [Theory]
    [InlineData("1111 2222 first", "1111 2222 first", 0)]
    [InlineData("1111 2222 none", "1111 2222 none", 0)]
    [InlineData("1111 2222 first", "1111 3333 first", 1)]
    [InlineData("1111 2222 first", "1111 - first", 1)]
    [InlineData("1111 2222 second", "1111 2222 first", 1)]
    [InlineData("1111 2222 first", "1111 2222 unknown", 1)]
    [InlineData("1111 - other", "1111 - other", 1)]
    public void Next_step_waits_until_all_members_and_servers_agree(string one, string other, int problems) =>
        Assert.Equal(problems, Compare(one, other).Problems.Count);

    [Fact]
    public void Table_groups_equal_members_and_shows_letters_only() => Assert.Equal("""
        + Secrets: main -----------+----------+-----------------+---------------+
        | Secret    | Members      | password | second_password | In PostgreSQL |
        +-----------+--------------+----------+-----------------+---------------+
        | superuser | node1, node3 | A        | B               | B             |
        | superuser | node2        | A        | C               | other         |
        +-----------+--------------+----------+-----------------+---------------+

        """, Compare("1111 2222 second", "1111 3333 other", "1111 2222 second").Table("main"));

    /// <summary>Each member is given as its two fingerprints and what PostgreSQL stores.</summary>
    private static SecretComparison Compare(params string[] members) => new(members.Select(static (member, index) =>
    {
        string?[] words = [.. member.Split(' ').Select(static word => word == "-" ? null : word)];
        return ($"node{index + 1}", new SecretsResponse([new("superuser", words[0], words[1], words[2]), new("rewind")]));
    }));
}
