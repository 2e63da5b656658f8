using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>A difference between the settings of a possible primary and those of the leader.</summary>
/// <param name="Names">The settings that differ.</param>
/// <param name="SinceMs">When the member first saw the difference.</param>
public sealed record SettingsDifference(string Names, long SinceMs)
{
    /// <summary>Members apply a change one after the other.</summary>
    public const long GraceMs = 10_000;

    /// <summary>Compares the digests that the two members have reported. Null if they agree, or cannot be compared.</summary>
    public static SettingsDifference? Observe(SettingsDifference? known, ClusterState state, NodeName self, long nowMs)
    {
        if (state is not { Leader: { } leader, Operation: null } || TagsOf(self) is not { FailoverPriority: > 0, Digests: { } own }
            || TagsOf(leader)?.Digests is not { } wanted || own == wanted) return null;

        string names = string.Join(", ", own.Split(' ').Union(wanted.Split(' '))
            .CountBy(static word => word.Split('=')[0]).Where(static name => name.Value > 1).Select(static name => name.Key));
        return names.Length == 0 ? null : new(names, known?.SinceMs ?? nowMs);

        MemberTags? TagsOf(NodeName name) => state.Members.TryGetValue(name, out Member? member) ? MemberTags.Of(member.Report) : null;
    }

    /// <summary>The advisory, once the difference has lasted.</summary>
    public MemberProblem? Advisory(long nowMs) => nowMs - SinceMs < GraceMs ? null
        : new(ProblemCodes.SettingsDiffer, $"a failover to this member would change {Names}; 'patroni-raft doctor' shows the "
            + "differences from the leader. Make both members equal, or give this member the tag nofailover");
}
