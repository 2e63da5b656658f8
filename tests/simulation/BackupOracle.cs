using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <summary>Compares the record of backups with the work that the members have done.</summary>
internal sealed class BackupOracle(World world)
{
    private readonly HashSet<(long Run, bool IsRestoring)> begun = [];
    private readonly HashSet<long> completed = [];

    public bool IsOn => world.Options.Plot == Plot.BackupRuns;

    public void Begins(SimNode node, BackupRun run)
    {
        world.Trace.Add(world.Now, node.Name.Value, $"works on the {run.Title} {run.Id}");
        string? wrong = !begun.Add((run.Id, run.Target.IsValid)) ? "a second time"
            : node.Backups.Working is not null ? "beside other work"
            : run.IsBackup && !node.AnswersAsPrimary ? "without being the primary"
            : null;
        if (wrong is not null) throw new InvariantViolation("backup", $"{node.Name} begins the {run.Title} {run.Id} {wrong}");
    }

    public void Completed(BackupRun run) => completed.Add(run.Id);

    /// <summary>Why the backups of a healed cluster are not in order yet, or null.</summary>
    public string? WhyNotSettled()
    {
        ClusterState state = world.Log.State;
        if (state.Backups is not { } backups) return null;
        if (backups.Runs.FirstOrDefault(run => run.Status == BackupStatus.Succeeded && !completed.Contains(run.Id)) is { } untrue)
            throw new InvariantViolation("backup", $"the {untrue.Describe()}, but its work was not completed");
        if (backups.Open is { } open) return $"the {open.Describe()}";
        if (world.Nodes.Find(static node => node.Backups.Working is not null) is { } busy) return $"{busy.Name} works without a run";
        if (world.Nodes.Find(static node => node.AnswersAsPrimary) is not { } primary) return "there is no primary";
        if (BackupRules.Due(state, primary.WallClock) is { } due) return $"a {due.Title} is due";
        // Only a failure or a cancellation may postpone the first backup. A change of the primary may not.
        if (backups.FullDue is not null && backups.Runs.All(static run => run.Status is not (BackupStatus.Failed or BackupStatus.Cancelled)))
            return "there is no full backup";
        return primary.Backups.Surveyed == backups.LastBackup?.Id ? null : "the primary has not read the newest backup";
    }
}
