using Npgsql;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.ChaosTests.HostLoss;

/// <summary>The primary is lost while a standby cannot be queried. Each case begins on a healthy cluster.</summary>
internal sealed class ImpairedStandbyCases(ProductionCluster production, ChaosNode primary)
{
    private const string WrongPassword = "changed-by-hand";

    private readonly ChaosCluster cluster = production.Cluster;
    private readonly ChaosNode[] standbys = [.. production.Cluster.DataNodes.Except([primary])];

    public async Task PrimaryIsLostWithALockAsync()
    {
        await using NpgsqlConnection holder = await LockAsync("pg_authid");
        production.Lose(primary);
        await production.ServesAsync();
    }

    /// <summary>Every member replays the lock at its start, so no agent has a session that could see the lock.</summary>
    public async Task AllHostsAreLostWithALockAsync()
    {
        await using NpgsqlConnection holder = await LockAsync("pg_database");
        production.Lose(primary);
        foreach (ChaosNode node in standbys) node.Reboot();
        Array.ForEach(standbys, production.Start);
        await production.ServesAsync();
    }

    /// <summary>Only the standby that rejects its agent has the last commit.</summary>
    public async Task StandbyRejectsItsAgentAsync()
    {
        ChaosNode impaired = standbys[0], successor = standbys[^1];
        string file = await File.ReadAllTextAsync(impaired.ClusterFile);
        await ConfigureAsync(impaired, file.Replace(HarnessNode.SuperuserPassword, WrongPassword, StringComparison.Ordinal));
        await Wait.UntilAsync($"{impaired.Name} to reject its agent", async () =>
        {
            await impaired.SqlAsync("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name = 'Patroni.Raft'");
            return (await primary.GetAsync("/explain")).Body.Contains("28P01", StringComparison.Ordinal)
                && await impaired.HasProblemAsync(ProblemCodes.RefusesAgent);
        });
        Assert.Equal(successor.Name, (string?)(await primary.GetAsync("/explain")).Json!["successor"]);

        if (successor != impaired) cluster.Network.Cut(primary.Number, successor.Number);
        await primary.SqlAsync("CREATE TABLE last_commit AS SELECT 1 AS value");
        production.Lose(primary);
        await production.ServesAsync();
        Assert.True(await successor.IsPrimaryAsync());
        Assert.Equal(1, await successor.SqlAsync<int>("SELECT value FROM last_commit"));
        await successor.SqlAsync("DROP TABLE last_commit");
        await ConfigureAsync(impaired, file);
    }

    private static async Task ConfigureAsync(ChaosNode node, string text)
    {
        await File.WriteAllTextAsync(node.ClusterFile, text);
        node.SignalAgent(ProcessControl.SigHup);
    }

    /// <summary>Returns the session that holds the lock, once every standby has replayed the lock.</summary>
    private async Task<NpgsqlConnection> LockAsync(string catalog)
    {
        NpgsqlConnection[] watchers = await Task.WhenAll(standbys.Select(OpenAsync));
        string isLocked = $"SELECT count(*) > 0 FROM pg_lock_status() WHERE relation = '{catalog}'::regclass AND mode = 'AccessExclusiveLock'";
        NpgsqlConnection holder = await OpenAsync(primary);
        await ScalarAsync(holder, $"BEGIN; LOCK pg_catalog.{catalog}; SELECT pg_switch_wal()");
        foreach (NpgsqlConnection watcher in watchers)
        {
            await Wait.UntilAsync("a standby to replay the lock", async () => await ScalarAsync(watcher, isLocked) is true);
            await watcher.DisposeAsync();
        }
        return holder;
    }

    private static async Task<NpgsqlConnection> OpenAsync(ChaosNode node)
    {
        var connection = new NpgsqlConnection(node.ConnectionString());
        await connection.OpenAsync();
        return connection;
    }

    private static async Task<object?> ScalarAsync(NpgsqlConnection connection, string sql)
    {
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync();
    }
}
