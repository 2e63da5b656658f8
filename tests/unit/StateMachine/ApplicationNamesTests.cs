using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The application_name of a member. What PostgreSQL makes of it is in <c>MemberNamesTests</c> of tests/integration.</summary>
public sealed class ApplicationNamesTests
{
    [Theory]
    [InlineData("Node-1")]
    [InlineData("ANY")]
    [InlineData("123")]
    [InlineData("a \"b\", 'c' (\\*)")]
    [InlineData("walreceiver")]
    [InlineData("a23456789012345678901234567890123456789012345678901234567890123")]
    public void A_name_that_PostgreSQL_takes_literally_is_unchanged(string name) => Assert.Equal(name, ApplicationNames.Of(new(name)));

    /// <summary>Agents of different versions must compute the same alias.</summary>
    [Theory]
    [InlineData("*", "_/af63a74c8601927d")]
    [InlineData("nöde", "n_de/e5f639470d598b0b")]
    [InlineData("orders-postgres-0.orders-postgres-headless.billing.svc.cluster.local", "orders-postgres-0.orders-postgres-headless.bil/2653955d04da3b00")]
    public void Any_other_name_has_a_fixed_alias(string name, string alias)
    {
        Assert.Equal(alias, ApplicationNames.Of(new(name)));
        Assert.Equal(alias, ApplicationNames.Of(new(alias)));
    }

    [Fact]
    public void Aliases_keep_apart_what_PostgreSQL_would_confuse()
    {
        string prefix = new('x', 63);
        Assert.False(ApplicationNames.Collide(new(prefix + "0"), new(prefix + "1")));
        Assert.False(ApplicationNames.Collide(new(prefix + "0"), new(prefix)));
        Assert.False(ApplicationNames.Collide(new("nöde"), new("näde")));
        Assert.False(ApplicationNames.Matches(new(SyncNames.Placeholder.ToUpperInvariant()), SyncNames.Placeholder));
        Assert.Equal($"\"{SyncNames.Placeholder}\"", SyncNames.Blocked.ToString());
    }

    [Fact]
    public void Aliases_in_synchronous_standby_names_are_read_back_as_member_names()
    {
        SyncNames names = new([new("*"), new("a,\"b\""), new("nöde")], 2);
        Assert.Equal(names, SyncNames.Parse(names.ToString(), names.Standbys));
        // The alias of a removed member still counts as a standby that can confirm commits.
        Assert.Equal(3, SyncNames.Parse(names.ToString(), [new NodeName("*")])?.Standbys.Length);
        // An earlier version wrote this for the member "*". It matches every standby, so it must be replaced.
        Assert.Null(SyncNames.Parse("\"*\"", names.Standbys));
    }
}
