using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>docs/standby-cluster.md with a production cluster, and without an edited file.</summary>
public sealed class StandbyInitTests
{
    [Fact]
    public Task Standby_cluster_from_init_serves_the_same_clients_and_is_followed() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second, SetupNode replica) = (cluster["a1"], cluster["b1"], cluster["b2"]);
        await cluster.MustAsync(["init", "main", "--production", .. first.Options]);
        await EditAsync(first, "ttl=60");
        await cluster.MustAsync("backup", "setup", "--repo", Directory.CreateDirectory($"{cluster.Root}/repo").FullName, "-c", first.File);
        await TlsClients.SaveRootsAsync(cluster, first);
        await first.SqlAsync("CREATE TABLE orders AS SELECT 1");

        string[] init = ["init", "second", "--production", "--standby-of", await cluster.TokenAsync(first, "--uses", "1"), .. second.Options];
        // The first attempt fails after it has used the token.
        using (var holder = new TcpListener(IPAddress.Loopback, second.ApiPort))
        {
            holder.Start();
            await cluster.RefusedAsync("--api-port", init);
        }
        await cluster.MustAsync(["join", SetupCluster.TokenIn(await cluster.MustAsync(init)), .. replica.Options]);
        await AwaitRowsAsync(replica, 1);
        Assert.NotEqual(first.Configuration.Raft.Password, second.Configuration.Raft.Password);
        Assert.Equal("/bin/true", await second.SqlAsync("SHOW archive_command"));

        string[] demote = ["demote-cluster", "--host", "127.0.0.1", "--port", $"{second.Port}", "--force", "-c", first.File];
        await first.SqlAsync("ALTER ROLE replicator NOLOGIN");
        await AwaitLoginAsync(false);
        await cluster.RefusedAsync("rejects its replication login", demote);
        await first.SqlAsync("ALTER ROLE replicator LOGIN");
        await AwaitLoginAsync(true);

        string token = Regex.Match((await cluster.MustAsync(demote)).Output, @"--token (\S+)").Groups[1].Value;
        await cluster.MustAsync("promote-cluster", "--force", "--token", token, "-c", second.File);
        Printed written = await TlsClients.PsqlAsync(second, $"{TlsClients.Verified(first)} host=127.0.0.1,127.0.0.1 "
            + $"port={second.Port},{replica.Port} target_session_attrs=read-write", "INSERT INTO orders VALUES (2)");
        Assert.True(written.ExitCode == 0, written.Error);
        await AwaitRowsAsync(first, 2);

        Task EditAsync(SetupNode node, string setting) => cluster.MustAsync("edit-config", "--force", "-s", setting, "-c", node.File);

        Task AwaitLoginAsync(bool isAllowed) => Wait.UntilAsync("the changed role on the standby leader", async () =>
            await second.SqlAsync("SELECT rolcanlogin FROM pg_roles WHERE rolname = 'replicator'") == $"{isAllowed}");

        Task AwaitRowsAsync(SetupNode node, int rows) => Wait.UntilAsync($"{rows} rows for a verifying client of {node.Name}", async () =>
            (await TlsClients.PsqlAsync(node, TlsClients.Verified(first), "SELECT count(*) FROM orders")).Output == $"{rows}\n");
    });
}
