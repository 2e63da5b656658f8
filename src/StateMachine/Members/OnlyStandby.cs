using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>
/// A synchronous standby that no other member can replace stays in the set during a restart. Commits then wait for it,
/// and are not left on the primary alone.
/// </summary>
public static class OnlyStandby
{
    /// <summary>How long commits wait for a standby after a restart or a switchover, or when it starts with the primary.</summary>
    public const long ReturnMs = 15_000;

    /// <summary>Whether the member is such a standby.</summary>
    public static bool Is(ClusterState state, Member member) =>
        state.Settings.SynchronousMode != SynchronousMode.Off && state.Sync.Contains(member.Name, member.Report.Incarnation)
        && !state.Members.Values.Any(other => other.Name != state.Leader && other.Name != member.Name
            && Fitness.WhyUnable(other) is null && CanBeSynchronous(state, other));

    /// <summary>What a restart of the member means for commits; null unless it is such a standby.</summary>
    public static string? Warning(ClusterState state, Member member) => !Is(state, member) ? null
        : $"commits wait {(StrictRules.IsStrict(state) ? "" : $"up to {ReturnMs / 1000} s ")}while {member.Name} restarts, "
            + "because it is the only synchronous standby";

    /// <summary>Whether the member's tags and data let it confirm the leader's commits.</summary>
    internal static bool CanBeSynchronous(ClusterState state, Member member) =>
        member.Report is { CanBeSynchronous: true, Tags: { NoStream: false } tags }
        && (tags.ReplicateFrom is not { } source || source == state.Leader || !state.Members.ContainsKey(source));
}
