using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>Tells an operator that a restart of one member is out of turn for the <see cref="PendingLimits"/>.</summary>
public static class RestartWarnings
{
    /// <summary>Which members must restart before this one, and why; null if none.</summary>
    public static string? Order(ClusterState state, Member member)
    {
        if (state.Leader is not { } name || state.Members.GetValueOrDefault(name) is not { } leader) return null;
        if (member.Name != name)
        {
            string[] kept = [.. Pending(member).Lowered.Intersect(Pending(leader).Lowered)];
            return kept is [] ? null : $"{member.Name} keeps its old value of {string.Join(", ", kept)}, because a replica "
                + $"may not have a lower value than the primary. Restart {name} first";
        }
        Member[] late = [.. state.Members.Values
            .Where(other => other.Name != name && other.Presence == MemberPresence.Alive && !Pending(other).Raised.IsEmpty)];
        string[] raised = [.. late.SelectMany(static other => Pending(other).Raised).Intersect(Pending(leader).Raised)];
        return raised is [] ? null : $"WAL replay stops on a replica whose {string.Join(", ", raised)} is lower than on the "
            + $"primary. Restart {string.Join(", ", late.Select(static other => other.Name))} first";
    }

    /// <summary>Why a standby that has just restarted still has old limits; null if it has none.</summary>
    public static string? Unapplied(MemberReport report) => PendingLimits.Of(report.PendingRestart).Lowered is [_, ..] kept
        ? $"this replica keeps its old value of {string.Join(", ", kept)} until it has replayed the primary's lower value. "
            + "Restart the primary first, and then this replica again, or run 'patroni-raft restart --rolling --pending'"
        : null;

    private static PendingLimits Pending(Member member) => PendingLimits.Of(member.Report.PendingRestart);
}
