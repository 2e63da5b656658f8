using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.IntegrationTests.Postgres;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Synchronous replication with member names that PostgreSQL alters or treats specially.</summary>
public sealed class MemberNamesTests
{
    private const string LongName = "orders-postgres-0.orders-postgres-headless.billing.svc.cluster.local";

    [Fact]
    public async Task Members_with_awkward_names_become_synchronous_and_take_over_without_loss()
    {
        await using TestCluster cluster = new(new() { DataNodes = 0 });
        foreach (string name in (string[])[LongName, "*", "nöde \"3\", b"]) cluster.AddNode(name, null);
        cluster.Document["bootstrap"]!["dcs"]!["synchronous_mode"] = "quorum";
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            await BothStandbysAreSynchronousAsync(cluster);
            await using Writer writer = await Writer.StartAsync(cluster);
            await writer.MoreAsync(20);
            TestNode old = await cluster.PrimaryAsync();
            old.Crash();
            await cluster.OtherPrimaryAsync(old);
            await writer.MoreAsync(20);
            old.Start();
            await cluster.VerifyAsync(writer);
            await BothStandbysAreSynchronousAsync(cluster);
        });
    }

    [Fact]
    public async Task PostgreSQL_matches_a_standby_of_any_name_and_no_other_standby()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("a");
        await using TestInstance standby = await TestInstance.StandbyOfAsync(primary, "b");
        int version = (await standby.ControlAsync()).MajorVersion;
        NamesInstaller installer = new(primary.Settings, primary.Controller);
        string[] names = [LongName + "1", LongName + "2", "*", "узел", "ANY", "first", "123", "2 (a, \"b\") 'c' \\d #e", SyncNames.Placeholder.ToUpperInvariant()];
        foreach (NodeName name in names.Select(static name => new NodeName(name)))
        {
            // The standby still streams under the previous name.
            await ExpectAsync(new([name], 1), "async");
            await standby.StopAsync();
            await primary.UntilAsync(static status => status.Replication.IsEmpty);
            ServerConfiguration renamed = new(standby.Settings with { Name = name });
            renamed.Write(new ConfiguredRole.Standby(new() { Address = primary.Settings.ConnectAddress }), version);
            standby.Controller.Launch(new(LaunchMode.Standby, default, renamed.CommandLine(LaunchMode.Standby, await standby.ControlAsync())));
            await primary.UntilAsync(status => status.Replication is [{ SyncState: "sync" } row] && row.ApplicationName == ApplicationNames.Of(name));
        }
        await ExpectAsync(SyncNames.Blocked, "async");

        async Task ExpectAsync(SyncNames awaited, string state)
        {
            Assert.Null((await installer.InstallAsync(awaited, default)).Failure);
            await primary.UntilAsync(status => status.Replication is [{ State: "streaming" } row] && row.SyncState == state);
        }
    }

    private static Task BothStandbysAreSynchronousAsync(TestCluster cluster) => Wait.UntilAsync("two synchronous standbys", async () =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        return (await primary.GetAsync("/cluster")).Json?["members"] is JsonArray members
            && members.Count(static member => (string?)member!["role"] == "quorum_standby") == 2
            && await primary.TrySqlAsync("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'") is 2L
            && (int?)(await cluster.StateAsync())["sync_set"]!["quorum"] == 1;
    });
}
