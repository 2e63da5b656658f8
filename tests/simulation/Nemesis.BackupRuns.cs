using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <summary>The acts of <see cref="Plot.BackupRuns"/>.</summary>
internal sealed partial class Nemesis
{
    private void DisturbBackups()
    {
        ClusterState state = world.Log.State;
        if (state.Backups is not { } backups || world.Rng.Chance(0.05))
        {
            Say("an operator sets up a repository");
            Any().Post(new PatchConfig($$$"""{"backup":{"repository":"/r{{{world.Now}}}#1","schedule":"* * * * *"}}""", 0));
            return;
        }
        if (backups.Open is not { } run)
        {
            BackupKind kind = world.Rng.Pick([BackupKind.Full, BackupKind.Diff, BackupKind.Verify, BackupKind.Verify]);
            if (BackupRules.WhyNotStarted(state, kind) is null)
                Any().Post(new RecordBackup(backups.Version, BackupRules.Start(state, kind, BackupCause.Operator)));
            return;
        }
        Say($"during the {run.Title} on {run.Owner}:");
        switch (world.Rng.Between(0, 5))
        {
            case 0: Crash(world.NodeOf(run.Owner)!); break;
            case 1: Partition(world.NodeOf(run.Owner)!); break;
            case 2: KillAgentOnly(world.NodeOf(run.Owner)!); break;
            case 3: HandOver(); break;
            case 4: CutOffUntilAnotherIsPromoted(); break;
            case 5: Any().Post(new RecordBackup(backups.Version, run with { Status = BackupStatus.Cancelled })); break;
        }
    }
}
