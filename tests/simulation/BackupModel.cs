using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <summary>The agent's backup jobs, which execute the orders of the product's <see cref="BackupTracker"/>.</summary>
internal sealed class BackupModel(World world, SimNode node)
{
    private BackupTracker tracker = new();
    private bool isProposing, isReading, readingFailed;
    private string? progress;
    private BackupRun? result;
    private long primaryMs;

    /// <summary>The run whose work has neither ended nor been killed.</summary>
    public BackupRun? Working { get; private set; }

    /// <summary>The newest backup at the last successful reading of the repository.</summary>
    public long? Surveyed { get; private set; }

    /// <summary>The agent starts.</summary>
    public void Forget() =>
        (tracker, isProposing, isReading, readingFailed, progress, result, Working, Surveyed) = (new(), false, false, false, null, null, null, null);

    public void Turn()
    {
        List<BackupOrder> orders = [];
        tracker = tracker.Step(new(node.State, node.Name, node.AnswersAsPrimary, node.LocalMs, node.WallClock)
        {
            IsProposing = isProposing,
            IsReading = isReading,
            ReadingFailed = readingFailed,
            Progress = progress,
            Result = result,
        }, orders);
        orders.ForEach(Execute);
        if (node.AnswersAsPrimary) primaryMs = node.LocalMs;
        if (Working is { IsBackup: true } && node.LocalMs - primaryMs > BackupTracker.DoubtMs)
            throw new InvariantViolation("backup", $"{node.Name} still writes a backup, although it is not the primary");
    }

    private void Execute(BackupOrder order)
    {
        switch (order)
        {
            case BackupOrder.Propose { KillsLeftovers: true } when world.Breaks(Mutation.AbandonedBackupKeptOpen):
            case BackupOrder.StopWork when world.Breaks(Mutation.FormerPrimaryBacksUp):
                break;
            case BackupOrder.Propose proposal:
                isProposing = true;
                int life = node.Life;
                world.Log.Propose(node, new(node.NextId(), node.WallClock, proposal.Command), 5000, _ =>
                {
                    if (node.Life == life) Later(10, () => isProposing = false);
                });
                break;
            case BackupOrder.StartWork start:
                Start(start.Run);
                break;
            case BackupOrder.StopWork:
                Stop(Working!);
                break;
            case BackupOrder.Survey or BackupOrder.Audit:
                long? newest = node.State.Backups!.LastBackup?.Id;
                isReading = true;
                Later(2000, () =>
                {
                    (isReading, readingFailed) = (false, world.StepFails());
                    if (!readingFailed) Surveyed = newest;
                });
                break;
        }
    }

    private void Start(BackupRun run)
    {
        world.Backups.Begins(node, run);
        (Working, progress, result) = (run, null, null);
        Later(1000, () => progress = Working == run ? "copying" : progress);
        Later(run.IsBackup || run.Target.IsValid ? world.Rng.Pick([3000, 20_000]) : 1000, () =>
        {
            if (Working == run) (Working, result) = (null, Finish(run));
        });
    }

    private BackupRun Finish(BackupRun run)
    {
        if (!run.Target.IsValid && node.Pg.State != Processes.Primary) return run with { Status = BackupStatus.Interrupted };
        if (world.StepFails()) return run with { Status = run.Target.IsValid ? BackupStatus.Unrestorable : BackupStatus.Failed };
        if (run is { IsBackup: false, Target.IsValid: false })
        {
            return run with
            {
                Status = BackupStatus.Requested,
                Owner = BackupRules.Verifier(node.State, node.Name),
                Target = Wal.LsnOf(node.Pg.Wal.Length),
            };
        }
        world.Backups.Completed(run);
        return run with { Status = BackupStatus.Succeeded };
    }

    private void Stop(BackupRun run)
    {
        Working = null;
        // Once the cluster has ended the run, a process on a hung file system may never exit.
        if (run.IsBackup && node.State.Backups?.Open?.Id != run.Id && world.Rng.Chance(0.1)) return;
        Later(500, () => result = Working is null ? run with { Status = BackupStatus.Interrupted } : result);
    }

    private void Later(int withinMs, Action action)
    {
        int life = node.Life;
        world.After(world.Rng.Between(5, withinMs), () => node.WhenAwake(() =>
        {
            if (node.Life != life) return;
            action();
            node.Wake();
        }));
    }
}
