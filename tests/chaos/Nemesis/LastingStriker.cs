using Patroni.Raft.Agent.Instance;
using Patroni.Raft.ChaosTests.Clients;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Network;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.Postgres.Queries;

namespace Patroni.Raft.ChaosTests.Nemesis;

/// <summary>Injects one fault into a whole cluster, and removes it only after a new client has committed.</summary>
internal sealed class LastingStriker(ChaosCluster cluster, Striker striker, NewClient client)
{
    /// <summary>Earlier crashes of a new primary count as the trouble of its predecessor (docs/failover.md).</summary>
    private static readonly TimeSpan CrashFreeStart = TimeSpan.FromSeconds(30);

    /// <summary>Returns the node that was hit, and the new client's longest outage.</summary>
    /// <param name="fault">The fault.</param>
    /// <param name="atLeast">The shortest duration. Some faults stop commits only when a lease ends.</param>
    public async Task<(ChaosNode Node, TimeSpan Outage)> RunAsync(LastingFault fault, TimeSpan atLeast)
    {
        await cluster.SetModeAsync(cluster.Options.SynchronousMode!, fault.IsStrict);
        if (fault.Kind is ServiceFault.CrashLoop) await Task.Delay(CrashFreeStart);
        ChaosNode primary = await cluster.PrimaryAsync(), node = await FindAsync(fault.Victim, primary);
        Func<Task>? undo;
        if (fault.Kind is FaultKind ordinary)
        {
            await striker.BeginAsync(ordinary, node);
            undo = () => striker.EndAsync(ordinary, node);
        }
        else undo = await BeginAsync((ServiceFault)fault.Kind, node, primary);

        long since = Ledger.Now;
        await Task.Delay(atLeast);
        // A commit between two crashes does not end the outage.
        TimeSpan outage = await client.OutageAsync(since, fault.Kind is ServiceFault.CrashLoop ? node : null);

        if (undo is not null) await undo();
        cluster.Network.Heal();
        foreach (ChaosNode any in cluster.Nodes) any.Thaw();
        return (node, outage);
    }

    private async Task<ChaosNode> FindAsync(Victim victim, ChaosNode primary)
    {
        if (victim == Victim.Primary) return primary;
        if (victim == Victim.SyncStandby) return await cluster.SyncStandbyAsync();
        return await Wait.ForAsync("a Raft leader that is not the primary", async () =>
        {
            ChaosNode leader = await cluster.RaftLeaderAsync();
            if (leader != primary) return leader;
            await cluster.CommandAsync("raft", "transfer", cluster.Nodes.Last(node => node != primary && node.IsVoter).Name, "--force");
            return null;
        });
    }

    /// <summary>Returns the repair, if healing the network and continuing all processes is not enough.</summary>
    private async Task<Func<Task>?> BeginAsync(ServiceFault kind, ChaosNode node, ChaosNode primary)
    {
        switch (kind)
        {
            case ServiceFault.StopPostgres: node.SuspendPostgres(); break;
            case ServiceFault.StopPostmaster: ProcessControl.Signal(node.PostmasterId(), ProcessControl.SigStop); break;
            case ServiceFault.SmartShutdown: ProcessControl.Signal(node.PostmasterId(), ProcessControl.SigTerm); break;
            case ServiceFault.StopWalSenders: node.SuspendPostgres("walsender"); break;
            case ServiceFault.StopWalSender: primary.SuspendPostgres("walsender", $" {node.Address}("); break;
            case ServiceFault.StopWalReceiver: node.SuspendPostgres("walreceiver"); break;
            case ServiceFault.DropPort: cluster.Network.BlockPort(node.Number, node.PostgresPort); break;
            case ServiceFault.RejectPort: cluster.Network.BlockPort(node.Number, node.PostgresPort, rejects: true); break;
            case ServiceFault.RejectStandbys: cluster.Network.RefusePostgres(node.Number); break;
            case ServiceFault.DropRaftPort: cluster.Network.BlockPort(node.Number, NodeNetwork.RaftPort); break;
            case ServiceFault.CutFromPrimary: cluster.Network.Cut(primary.Number, node.Number); break;
            case ServiceFault.StopWalFlush: return await StopWalFlushAsync(node);
            case ServiceFault.PauseReplay: return await PauseReplayAsync(node);
            case ServiceFault.HangTablespace: return HangTablespace(node);
            case ServiceFault.CrashLoop:
                Task crashes = CrashAsync(node);
                return () => crashes;
        }
        return null;
    }

    private async Task<Func<Task>> PauseReplayAsync(ChaosNode node)
    {
        await node.SqlAsync<int>("SELECT 1 FROM pg_wal_replay_pause()");
        client.SynchronousCommit = "remote_apply";
        return () =>
        {
            client.SynchronousCommit = "on";
            return node.SqlAsync<long>("SELECT count(pg_wal_replay_resume()) WHERE pg_is_in_recovery()");
        };
    }

    private async Task CrashAsync(ChaosNode node)
    {
        while (node.AgentRuns && (await cluster.FindLeaderAsync() ?? node) == node)
        {
            foreach (int id in node.PostgresTitled("checkpointer")) ProcessControl.Signal(id, ProcessControl.SigKill);
            await Task.Delay(2000);
        }
    }

    /// <summary>Only the link and the agent's probe, because the nodes of one host cannot share a location.</summary>
    private Func<Task> HangTablespace(ChaosNode node)
    {
        string location = Directory.CreateDirectory(Path.Combine(node.Directory, "tablespace")).FullName;
        string link = Path.Combine(node.DataDirectory, "pg_tblspc", "99999");
        var hung = new HungFile(Path.Combine(location, DiskProbe.FileName));
        File.CreateSymbolicLink(link, location);
        return async () =>
        {
            await cluster.OtherPrimaryAsync(node);
            if (Path.Exists(link)) File.Delete(link);
            hung.Dispose();
        };
    }

    /// <summary>A backend sleeps for <c>commit_delay</c> while it holds WALWriteLock.</summary>
    private static async Task<Func<Task>> StopWalFlushAsync(ChaosNode node)
    {
        var session = new WorkloadConnection(node.ConnectionString());
        await using var observer = new WorkloadConnection(node.ConnectionString());
        int backend = (int)(await session.QueryAsync("SELECT pg_backend_pid()"))![0];
        Task commits = session.QueryAsync("""
            DO $$ BEGIN
              SET commit_delay = 100000; SET commit_siblings = 0; SET synchronous_commit = local;
              LOOP INSERT INTO served DEFAULT VALUES; COMMIT; END LOOP;
            END $$
            """);
        await Wait.UntilAsync("a backend to be stopped while it holds WALWriteLock", async () =>
        {
            ProcessControl.Signal(backend, ProcessControl.SigStop);
            object[]? holds = await observer.QueryAsync("""
                SELECT pg_current_wal_flush_lsn()::text, pg_sleep(0.5)::text, pg_current_wal_flush_lsn()::text
                FROM pg_stat_activity WHERE wait_event_type = 'LWLock' AND wait_event ILIKE 'walwrite%' LIMIT 1
                """);
            if (holds is not null && holds[0].Equals(holds[2])) return true;
            ProcessControl.Signal(backend, ProcessControl.SigCont);
            return false;
        });
        return async () =>
        {
            if (node.PostgresProcesses.Contains(backend)) ProcessControl.Signal(backend, ProcessControl.SigTerm);
            await commits.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await session.DisposeAsync();
        };
    }
}
