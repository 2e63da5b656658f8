using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Replicas;

/// <summary>Decides when a replica restarts to copy logical slots from the primary.</summary>
internal static class FeedDecisions
{
    /// <summary>How long one replica has for its restart before the next begins.</summary>
    private const long CopyTurnMs = 10_000;

    /// <summary>
    /// Where PostgreSQL does not copy logical slots to a standby, the agent copies their files, which needs a restart; null when there is nothing to
    /// copy. One replica after the other does it, by name, so that there is always one to read from.
    /// </summary>
    internal static Decision? CopyFeeds(NodeView view, NodeName upstream)
    {
        if (view.State.Settings.Pause || view.State.Leader is not { } leader || RetryRules.TooSoon(view, ActionKind.CopySlots)) return null;
        ImmutableArray<string> missing = FeedSlots.Uncopied(view);
        if (missing.IsEmpty || IsTurnOfAnother(view, leader)) return null;
        return SyncDecisions.LeaveSetFirst(view,
            Decision.Do(NodeRule.FollowCopySlots, $"restarting PostgreSQL to copy logical slots from {leader} ({string.Join(", ", missing)})",
            new RunAction(new CopySlotsAction(leader, missing, upstream))));
    }

    private static bool IsTurnOfAnother(NodeView view, NodeName leader)
    {
        return view.Memory.Slots.Copies.LackingSinceMs is { } since && view.NowMs - since < CopyTurnMs * view.State.Members.Values.Count(IsBefore);

        bool IsBefore(Member member) => member.Presence == MemberPresence.Alive && member.Name != leader
            && string.CompareOrdinal(member.Name.Value, view.Self.Value) < 0 && MemberTags.Of(member.Report) is { FailoverPriority: > 0 } tags
            && (!FeedCopies.ServerCopies(view.Observed) || tags.ReplicateFrom is not null);
    }
}
