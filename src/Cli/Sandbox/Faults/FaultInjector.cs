using System.Text.Json.Nodes;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.Cli.Sandbox.Cluster;

namespace Patroni.Raft.Cli.Sandbox.Faults;

/// <summary>Applies a fault to the primary, and ends the fault.</summary>
/// <param name="cluster">The target.</param>
/// <param name="ledger">Records the times that the checker excuses.</param>
/// <param name="commandEnded">Ends the wait for a client's commit. Null without a command.</param>
internal sealed class FaultInjector(SandboxCluster cluster, Ledger ledger, Task? commandEnded)
{
    private const decimal CommitWaitSeconds = 30;

    /// <summary>A resumed PostgreSQL can run before its guard does. This is a documented limit of fencing, so the checker excuses this time.</summary>
    private static readonly TimeSpan ThawLimit = TimeSpan.FromSeconds(3);

    /// <summary>Returns when the fault has ended. <see cref="SandboxCluster.RecoverAsync"/> restarts a killed agent.</summary>
    /// <returns>False if the fault had no effect, because no client committed.</returns>
    /// <exception cref="TimeoutException">The expected failover or switchover did not happen.</exception>
    public async Task<bool> InjectAsync(Fault fault, SandboxNode primary, CancellationToken cancellation)
    {
        Task LastAsync() => fault.Duration is { } seconds ? Task.Delay(TimeSpan.FromSeconds((double)seconds), cancellation)
            : Poll.ForAsync($"a failover from {primary.Name}", cluster.Patience, () => cluster.PrimaryAsync(except: primary), cancellation);

        Task OutlastLeaseAsync() => fault.Duration is null ? Task.Delay(2 * cluster.Plan.Settings.Ttl, cancellation) : LastAsync();
        switch (fault.Kind)
        {
            case FaultKind.HostCrash:
                primary.Crash();
                await LastAsync();
                break;
            case FaultKind.PostgresCrash:
                await Poll.UntilAsync($"a postmaster on {primary.Name}", cluster.Patience, () => Task.FromResult(primary.KillPostmaster()), cancellation);
                break;
            case FaultKind.Freeze:
                _ = primary.Processes.Freeze();
                await LastAsync();
                long thawed = Ledger.Now;
                primary.Processes.Thaw();
                ledger.Add(new Thaw(primary.Name, new(thawed, Ledger.Now + (long)ThawLimit.TotalNanoseconds)));
                break;
            case FaultKind.AgentCrash:
                primary.KillAgent();
                await LastAsync();
                break;
            case FaultKind.Switchover:
                await SwitchOverAsync(primary, cancellation);
                break;
            case FaultKind.Partition:
                cluster.Network.Isolate(primary.Name);
                await LastAsync();
                cluster.Network.Heal();
                break;
            case FaultKind.SiteLost:
                SandboxNode[] lost = cluster.SiteOf(primary);
                foreach (SandboxNode node in lost) node.Crash();
                await (lost.Length * 2 < cluster.Nodes.Count ? LastAsync() : OutlastLeaseAsync());
                break;
            case FaultKind.LinkCut:
                SandboxNode[] near = cluster.SiteOf(primary), far = cluster.SiteOf(await FarSideAsync([.. cluster.Nodes.Except(near)]));
                cluster.Network.Cut([.. near.Select(static node => node.Name)], [.. far.Select(static node => node.Name)]);
                await OutlastLeaseAsync();
                cluster.Network.Heal();
                break;
            case FaultKind.LostAck:
                Task limit = Task.Delay(TimeSpan.FromSeconds((double)(fault.Duration ?? CommitWaitSeconds)), cancellation);
                bool isLost = await cluster.Clients.LoseAcknowledgementAsync(Task.WhenAny(limit, commandEnded ?? limit));
                cancellation.ThrowIfCancellationRequested();
                return isLost;
            case FaultKind.Blackhole:
                if (!cluster.Clients.Silence(primary.PostgresPort))
                    cluster.Plan.Warn?.Invoke("The kernel lacks IP_MINTTL, so TCP keepalives cannot detect blackhole. Use a query timeout.");
                primary.Crash();
                await LastAsync();
                break;
        }
        return true;
    }

    /// <summary>The Raft leader if it is among these nodes, because the primary needs that link for its lease.</summary>
    private static async Task<SandboxNode> FarSideAsync(SandboxNode[] others)
    {
        foreach (SandboxNode node in others)
            if (await node.GetAsync("/patroni") is { } body && (string?)JsonNode.Parse(body)?["raft"]?["role"] == "leader") return node;
        return others[0];
    }

    // A standby that lags under the command's load is refused as a candidate until it has caught up.
    private async Task SwitchOverAsync(SandboxNode primary, CancellationToken cancellation)
    {
        string? refusal = null;
        try
        {
            await Poll.UntilAsync($"a switchover from {primary.Name}", cluster.Patience, async () =>
                await cluster.PrimaryAsync(except: primary) is not null || (refusal = await cluster.SwitchOverAsync(primary, cancellation)) is null,
                cancellation);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message} The last response was: {refusal}", e);
        }
    }
}
