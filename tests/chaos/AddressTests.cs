using System.Diagnostics;
using System.Globalization;
using Npgsql;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Nemesis;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>
/// The addresses that follow the primary (<c>vip</c>), through every way in which they move or must not. CHAOS_FAULTS (4) says through how many faults,
/// CHAOS_SEED (1) in which order. Every other test here looks at them too.
/// </summary>
[Collection(nameof(FaultCollection))]
public sealed class AddressTests(FaultCluster shared)
{
    /// <summary>Null stands for a switchover. The first ones are what the short form has.</summary>
    private static readonly FaultKind?[] Kinds =
    [
        null, FaultKind.KillGuard, FaultKind.Isolate, FaultKind.KillAgentAndGuard, FaultKind.StopAgent, FaultKind.KillPostmaster, FaultKind.RestartAgent,
        FaultKind.FreezeNode, FaultKind.KillAgent, FaultKind.StopGuard, FaultKind.StopAgentAndGuard, FaultKind.KillNode, FaultKind.Deaf, FaultKind.Mute,
        FaultKind.CutLog, FaultKind.RemoveVolatile,
    ];

    [Fact]
    public async Task No_two_nodes_ever_have_them_and_clients_reach_the_primary_through_them()
    {
        var report = new Report();
        try
        {
            await shared.RunAsync((cluster, striker) => StrikeAsync(cluster, striker, report));
        }
        catch (Exception e)
        {
            throw new InvalidOperationException($"{report}\n{e.Message}", e);
        }
    }

    private static async Task StrikeAsync(ChaosCluster cluster, Striker striker, Report report)
    {
        var random = new Random((int)Settings.Number("CHAOS_SEED", 1));
        await ReachedAsync(cluster, report);
        // The right to change addresses is the guard's alone.
        Assert.Equal(0UL, (await cluster.PrimaryAsync()).PostgresRights());
        for (int i = 0; i < (int)Settings.Number("CHAOS_FAULTS", 4); i++)
        {
            FaultKind? kind = Kinds[i < Kinds.Length ? i : random.Next(Kinds.Length)];
            ChaosNode primary = await cluster.PrimaryAsync();
            report.Say($"{kind?.ToString() ?? "Switchover"} on {primary.Name}");
            if (kind is { } fault) await striker.StrikeAsync(fault, primary, FaultCluster.Ttl * (0.25 + random.NextDouble()));
            else await SwitchOverAsync(cluster, primary, report);
            await ReachedAsync(cluster, report);
        }
        report.Say(cluster.Addresses.Summary);
        Assert.Empty(cluster.Addresses.Doubles);
    }

    private static async Task SwitchOverAsync(ChaosCluster cluster, ChaosNode from, Report report)
    {
        await cluster.WholeAsync();
        ApiAnswer answer = await from.AskForSwitchoverAsync(null, seconds: 60);
        report.Say($"          switchover from {from.Name}: {answer.Status} {answer.Body}");
    }

    /// <summary>A client that knows the addresses alone comes to a server that writes, over IPv4 and IPv6.</summary>
    private static async Task ReachedAsync(ChaosCluster cluster, Report report)
    {
        var watch = Stopwatch.StartNew();
        foreach (string address in cluster.Network.PrimaryAddresses)
            await Wait.UntilAsync($"a writable server at {address}", async () =>
            {
                try
                {
                    var at = new NpgsqlConnectionStringBuilder(cluster.Nodes[0].ConnectionString())
                    { Host = address.Split('/')[0], Timeout = 2, CommandTimeout = 5 };
                    await using var connection = new NpgsqlConnection(at.ConnectionString);
                    await connection.OpenAsync();
                    await using var command = new NpgsqlCommand("SELECT NOT pg_is_in_recovery()", connection);
                    return (bool)(await command.ExecuteScalarAsync())!;
                }
                catch (Exception e) when (e is NpgsqlException or TimeoutException or System.Net.Sockets.SocketException)
                {
                    return false;
                }
            });
        report.Say(string.Create(CultureInfo.InvariantCulture, $"          reached after {watch.Elapsed.TotalSeconds:F1} s at node{cluster.Addresses.Holder}"));
    }
}
