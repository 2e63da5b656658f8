using System.Net.Sockets;
using Npgsql;
using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>What the clients of the generated HAProxy see while a fault lasts.</summary>
public sealed class ProxyRoutingTests
{
    [Fact]
    public Task Sessions_from_before_a_reload_end_when_their_server_hangs() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b, SetupNode c) = (cluster["a"], cluster["b"], cluster["c"]);
        using ProxyMachine proxy = await FormAsync(cluster, a, b, c);
        await using NpgsqlConnection writer = await proxy.OpenAsync(proxy.Port);
        await using NpgsqlConnection reader = await OpenReaderAsync(proxy, b), otherReader = await OpenReaderAsync(proxy, c);
        await proxy.SetUpAsync();
        await proxy.SetUpAsync();

        await cluster.MustAsync("restart-agent", "a", "-c", a.File);
        Assert.Equal(a.Port, await PortOfAsync(writer));

        b.Signal(ProcessControl.SigStop);
        await AssertEndsAsync(reader);
        Assert.Equal(a.Port, await PortOfAsync(writer));
        Assert.Equal(c.Port, await PortOfAsync(otherReader));
        b.Signal(ProcessControl.SigCont);
        await b.IsQuorumStandbyAsync();

        string printed = (await cluster.MustAsync("dsn", "--driver", "libpq", "-c", a.File)).Output.Trim();
        await cluster.SetAsync(a, "ttl=9");
        a.Signal(ProcessControl.SigStop);
        await AssertEndsAsync(writer);
        await Wait.UntilAsync("a new primary behind the proxy",
            async () => (await proxy.PsqlAsync(proxy.Port, "SELECT pg_is_in_recovery()")).Output == "f\n");

        // The printed string depends on neither the proxy nor the lost primary.
        Assert.DoesNotContain(ProxyMachine.Address, printed);
        await Wait.UntilAsync("a new primary at the printed address", async () =>
            (await TlsClients.PsqlAsync(a, $"{printed} sslrootcert={TlsClients.RootsOf(a)}", "SELECT pg_is_in_recovery()")).Output == "f\n");
    });

    [Fact]
    public Task Waiting_clients_leave_room_for_the_health_checks() => SetupCluster.RunAsync(async cluster =>
    {
        const int Limit = 400;
        SetupNode a = cluster["a"];
        using var proxy = new ProxyMachine(cluster);
        await cluster.InitAsync(a);
        Directory.CreateDirectory(proxy.Directory);
        await File.WriteAllTextAsync($"{proxy.Directory}/limit.cfg", $"global\n    maxconn {Limit}\n");
        await proxy.SetUpAsync(["-c", a.File, .. proxy.Options]);
        await a.StopAsync();
        await Wait.UntilAsync("the loss of the primary", async () => await StatusOfPrimaryAsync(proxy) == 503);

        Task<bool> first = ReachesPostgresAsync(proxy.Port);
        Assert.Equal(503, await StatusOfPrimaryAsync(proxy));
        Task<bool>[] crowd = [.. Enumerable.Range(0, Limit + 100).Select(_ => ReachesPostgresAsync(proxy.Port))];
        a.Start();
        Assert.True(await first, "the proxy did not find the primary while the clients waited");
        Assert.Contains(true, await Task.WhenAll(crowd));
    });

    [Fact]
    public Task Readers_can_cancel_and_survive_replication_lag() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b, SetupNode c) = (cluster["a"], cluster["b"], cluster["c"]);
        using ProxyMachine proxy = await FormAsync(cluster, a, b, c);
        await CancelAsync(proxy, b, c);

        await using NpgsqlConnection reader = await OpenReaderAsync(proxy, b);
        foreach (SetupNode replica in new[] { b, c }) await replica.SqlAsync("SELECT pg_wal_replay_pause()");
        await a.SqlAsync("SELECT pg_logical_emit_message(true, '', repeat('x', 25 * 1024 * 1024))");
        await Wait.UntilAsync("the refusal of new readers", async () => !await ReachesPostgresAsync(proxy.ReplicaPort));
        Assert.Equal(b.Port, await PortOfAsync(reader));

        await proxy.SetUpAsync("--replica-fallback", "primary");
        foreach (string state in new[] { "a is DOWN", "b is stopping", "c is stopping" }) await proxy.AwaitLogAsync($"main-replicas/{state}");
        await proxy.AwaitAnswerAsync(proxy.ReplicaPort, a);
        await CancelAsync(proxy, a);
        await c.SqlAsync("SELECT pg_wal_replay_resume()");
        await proxy.AwaitAnswerAsync(proxy.ReplicaPort, c);
        Assert.Equal(b.Port, await PortOfAsync(reader));

        await b.SqlAsync("SELECT pg_wal_replay_resume()");
        await Wait.UntilAsync("b to catch up", async () => (await b.GetAsync("/replica?lag=1MB")).Status == 200);
        await proxy.SetUpAsync("--replica-balance", "source");
        await proxy.AwaitLogAsync("main-replicas/a is DOWN");
        await CancelWithTlsAsync(proxy, b, c);
    });

    private static async Task<ProxyMachine> FormAsync(SetupCluster cluster, SetupNode primary, params SetupNode[] replicas)
    {
        string join = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. primary.Options]));
        await cluster.SetAsync(primary, "ttl=60");
        await primary.SqlAsync("CREATE USER app PASSWORD 'app'");
        await primary.SqlAsync("CREATE DATABASE app OWNER app");
        await TlsClients.SaveRootsAsync(cluster, primary);
        foreach (SetupNode replica in replicas) await cluster.MustAsync(["join", join, .. replica.Options]);
        foreach (SetupNode replica in replicas) await replica.IsQuorumStandbyAsync();

        var proxy = new ProxyMachine(cluster);
        await proxy.SetUpAsync([await cluster.TokenAsync(primary), .. proxy.Options]);
        await proxy.AwaitAnswerAsync(proxy.Port, primary);
        await proxy.AwaitLogAsync($"main-replicas/{primary.Name} is DOWN");
        foreach (SetupNode replica in replicas) await proxy.AwaitAnswerAsync(proxy.ReplicaPort, replica);
        return proxy;
    }

    /// <summary>Interrupts psql, which then sends a cancel request on a new connection.</summary>
    private static async Task CancelAsync(ProxyMachine proxy, params SetupNode[] servers)
    {
        string query = $"SELECT pg_sleep(50), {proxy.ReplicaPort}";
        Task<Printed> running = proxy.PsqlAsync(proxy.ReplicaPort, query);
        await AwaitQueryAsync(servers);
        int psql = Assert.Single(ProcessControl.Where(id => File.ReadAllText($"/proc/{id}/cmdline").Contains(query)));
        ProcessControl.Signal(psql, ProcessControl.SigInt);
        Assert.Contains("canceling statement due to user request", (await running).Error);
    }

    /// <summary>Npgsql encrypts its cancel request, so HAProxy takes the request for a new session.</summary>
    private static async Task CancelWithTlsAsync(ProxyMachine proxy, params SetupNode[] servers)
    {
        await using NpgsqlConnection session = await proxy.OpenAsync(proxy.ReplicaPort);
        await using var command = new NpgsqlCommand("SELECT pg_sleep(50)", session);
        Task running = command.ExecuteScalarAsync();
        await AwaitQueryAsync(servers);
        command.Cancel();
        Exception error = await Assert.ThrowsAnyAsync<Exception>(() => running);
        Assert.Equal(PostgresErrorCodes.QueryCanceled, Assert.IsType<PostgresException>(error.GetBaseException()).SqlState);
    }

    private static Task AwaitQueryAsync(SetupNode[] servers) => Wait.UntilAsync("the query to run", async () =>
        (await Task.WhenAll(servers.Select(static server =>
            server.SqlAsync("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")))).Contains("1"));

    private static Task<NpgsqlConnection> OpenReaderAsync(ProxyMachine proxy, SetupNode replica) =>
        Wait.ForAsync($"a session on {replica.Name}", async () =>
        {
            if ((await proxy.PsqlAsync(proxy.ReplicaPort, "SELECT 1")).ExitCode != 0) return null;
            // The second session goes to the replica that does not have the first.
            NpgsqlConnection? found = null;
            foreach (NpgsqlConnection session in new[] { await proxy.OpenAsync(proxy.ReplicaPort), await proxy.OpenAsync(proxy.ReplicaPort) })
            {
                if (found is null && await PortOfAsync(session) == replica.Port) found = session;
                else await session.DisposeAsync();
            }
            return found;
        });

    private static async Task<int> PortOfAsync(NpgsqlConnection session)
    {
        await using var command = new NpgsqlCommand("SELECT inet_server_port()", session);
        return (int)(await command.ExecuteScalarAsync())!;
    }

    /// <summary>The kernel of a stopped server still acknowledges the query, so only the proxy can end the wait.</summary>
    private static async Task AssertEndsAsync(NpgsqlConnection session)
    {
        Task<int> query = PortOfAsync(session);
        await Wait.UntilAsync("the end of the session", () => query.IsCompleted);
        await Assert.ThrowsAsync<NpgsqlException>(() => query);
    }

    private static async Task<int> StatusOfPrimaryAsync(ProxyMachine proxy) =>
        (await Rest.SendAsync(HttpMethod.Get, $"http://{ProxyMachine.Address}:{proxy.StatusPort}/primary")).Status;

    /// <summary>Asks for TLS, which PostgreSQL answers before it checks its connection limit.</summary>
    private static async Task<bool> ReachesPostgresAsync(int port)
    {
        using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await client.ConnectAsync(ProxyMachine.Address, port);
            await client.SendAsync(Convert.FromHexString("0000000804d2162f"));
            return await client.ReceiveAsync(new byte[1]) == 1;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
