using Patroni.Raft.Cli.Migration;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.UnitTests.StateMachine;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>The replication of a cluster that is new, copied, or moved from or to Patroni.</summary>
public sealed class DefaultReplicationTests
{
    [Theory]
    [InlineData("{}", "{}", SynchronousMode.On, Strictness.Auto)]
    [InlineData("""{"synchronous_mode_strict":true}""", "{}", SynchronousMode.On, Strictness.On)]
    [InlineData("""{"synchronous_mode_strict":false}""", "{}", SynchronousMode.On, Strictness.Off)]
    [InlineData("""{"synchronous_mode":false}""", "{}", SynchronousMode.Off, Strictness.Off)]
    [InlineData("""{"synchronous_mode":"quorum"}""", "{}", SynchronousMode.Quorum, Strictness.Off)]
    [InlineData("""{"postgresql":{"parameters":{"synchronous_standby_names":"*"}}}""", "{}", SynchronousMode.Off, Strictness.Off)]
    [InlineData("{}", """{"parameters":{"Synchronous_Standby_Names":"*"}}""", SynchronousMode.Off, Strictness.Off)]
    public void File_gets_synchronous_replication_unless_it_chooses(string dcs, string postgresql, SynchronousMode mode, Strictness strictness)
    {
        SettingMap file = Read($$"""{"bootstrap":{"dcs":{{dcs}} },"postgresql":{{postgresql}} }""");
        DynamicConfiguration first = DynamicConfiguration.Parse(DefaultReplication.ForFile(file)).Configuration!;
        Assert.Equal((mode, strictness), (first.SynchronousMode, first.SynchronousModeStrict));
        Assert.Equal(mode != SynchronousMode.Off, first.Document["manage_subscriptions"] is not null);
    }

    [Theory]
    [InlineData("{}", """{"synchronous_mode":false}""")]
    [InlineData("""{"synchronous_mode":true}""", """{"synchronous_mode":true}""")]
    public void Copy_has_exactly_the_replication_of_its_source(string source, string expected) =>
        Assert.Equal(expected, SettingJson.Write(DefaultReplication.Inherit(DefaultReplication.Profile, Read(source))));

    [Theory]
    [InlineData("{}", true)]
    [InlineData("""{"synchronous_mode":false}""", false)]
    [InlineData("""{"postgresql":{"parameters":{"synchronous_standby_names":"*"}}}""", false)]
    public void Migration_demands_a_mode(string dynamic, bool isRefused) =>
        Assert.Equal(isRefused, MigrationReport.OfDynamic(Read(dynamic)).Refused.Any(static line => line.Contains("synchronous_mode")));

    [Theory]
    [InlineData(4, 2, "\"quorum\"", "true")]
    [InlineData(3, 1, "true", "false")]
    public void Export_has_only_values_that_Patroni_reads(int major, int standbys, string mode, string strict)
    {
        TestCluster cluster = TestCluster.Led("a", "b", "c").Upgraded();
        cluster.Accept(new PatchConfig("""
            {"ttl":"1min","loop_wait":0.5,"maximum_lag_on_failover":"2MB","synchronous_mode":"quorum","synchronous_mode_strict":"auto",
             "postgresql":{"pg_ctl_timeout":"2min","parameters":{"work_mem":"8MB"}}}
            """, 0));
        cluster.Accept(standbys == 2 ? cluster.Sync(1, "b", "c") : cluster.Sync(0, "b"));
        SettingMap expected = Read($$$"""
            {"ttl":60,"loop_wait":1,"maximum_lag_on_failover":2097152,"synchronous_mode":{{{mode}}},"synchronous_mode_strict":{{{strict}}},
             "postgresql":{"pg_ctl_timeout":120,"parameters":{"work_mem":"8MB"} } }
            """);
        Assert.Equal(SettingJson.Write(expected), SettingJson.Write(PatroniExport.Of(cluster.State, major)));
    }

    private static SettingMap Read(string json) => SettingJson.ParseObject(json, [])!;
}
