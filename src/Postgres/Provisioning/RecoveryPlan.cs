using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>The timeline that a point-in-time recovery follows, and the backups that it can start from.</summary>
/// <param name="Target">Where recovery stops.</param>
/// <param name="Path">The timeline to follow, with its ancestors.</param>
public sealed record RecoveryPlan(RecoveryTarget Target, RecoveryPath Path)
{
    /// <summary>The reason that a history file gives for the promotion of a standby. Any other reason marks a point-in-time recovery.</summary>
    internal const string PromotionReason = "no recovery target specified";

    /// <summary>For a user's command: the failovers and switchovers of <see cref="Path"/> after the target time, oldest first.</summary>
    public ImmutableArray<TimelineFork> LaterFailovers { get; init; } = [];

    /// <summary>The WAL that the primary archived for this restore; null when it archives nothing.</summary>
    public ArchivedWal? Archived { get; init; }

    /// <summary>The result of <see cref="EarlierStop"/>, which replaces the target in a second recovery; or null.</summary>
    public Lsn? Stop { get; init; }

    /// <summary>The backup must have ended before this time; null when only the target limits the choice.</summary>
    public DateTimeOffset? BackupBefore { get; init; }

    /// <summary>The candidates in the cluster's repository, newest first. Empty if the user's command chooses the backup.</summary>
    public ImmutableArray<StoredBackup> Backups { get; init; } = [];

    /// <summary>The arguments that tell the user's command which backup to restore.</summary>
    internal IEnumerable<string> Arguments
    {
        get
        {
            if (Backups is [var chosen, ..]) return [$"--set={chosen.Label}"];
            RecoveryTarget? limit = BackupBefore is { } before && !(Target.Time <= before) ? RecoveryTarget.At(before) : null;
            return new[] { limit is not null && Target.Time is not null ? null : Target.Argument, limit?.Argument }.OfType<string>();
        }
    }

    /// <summary>
    /// Chooses the timeline for a user's command, whose archive cannot be listed. For a time, that is the timeline that
    /// was in use then. Recovery follows the failovers after that time, because the last segment before a failover is
    /// archived only on the new timeline. It never follows a later restore, whose timeline lacks what that restore discarded.
    /// </summary>
    /// <param name="target">Where recovery stops.</param>
    /// <param name="current">The cluster's timeline.</param>
    /// <param name="endOf">When the cluster left an ancestor of that timeline.</param>
    public static RecoveryPlan For(RecoveryTarget target, RecoveryPath current, Func<TimelineId, DateTimeOffset> endOf)
    {
        if (target.Time is not { } time) return new(target, current);
        TimelineBranch[] later = [.. current.Branches.Reverse().TakeWhile(branch => endOf(branch.Fork.Timeline) > time).Reverse()];
        ImmutableArray<TimelineFork> failovers =
            [.. later.TakeWhile(static branch => branch.Kind == BranchKind.Promotion).Select(static branch => branch.Fork)];
        RecoveryPath path = failovers.Length == later.Length ? current : current.UpTo(later[failovers.Length].Fork.Timeline);
        return new(target, path) { LaterFailovers = failovers };
    }

    /// <summary>Whether recovery can start from a backup whose checkpoint record is at this position.</summary>
    internal bool CanStartFrom(TimelineId timeline, Lsn checkpoint) =>
        // A restore may leave a timeline at a position before the one where that timeline began, so every later switch point is a limit.
        Path.Has(timeline) && !(checkpoint >= Target.Position)
            && Path.Forks.All(left => left.Timeline < timeline || checkpoint < left.SwitchLsn);
}
