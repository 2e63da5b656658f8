using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>What moves a member's lifecycle.</summary>
public enum MemberTrigger
{
    /// <summary>It reported.</summary>
    Touch,
    /// <summary>It stopped reporting.</summary>
    Expire,
    /// <summary>It has not reported for so long that no WAL is kept for it any more.</summary>
    ReleaseSlot,
    /// <summary>It was removed.</summary>
    Remove,
}

/// <summary>The lifecycle of a member as one table.</summary>
public static class MemberLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<MemberPresence, MemberTrigger> Table { get; } = new([
        new(MemberPresence.Unknown, MemberTrigger.Touch, MemberPresence.Alive, "member.join", "the member sent its first report"),
        new(MemberPresence.Alive, MemberTrigger.Touch, MemberPresence.Alive, "member.touch", "the member sent another report"),
        new(MemberPresence.Alive, MemberTrigger.Expire, MemberPresence.Silent, "member.silent", "the member has not reported within ttl"),
        new(MemberPresence.Silent, MemberTrigger.Touch, MemberPresence.Alive, "member.return", "the member reports again"),
        new(MemberPresence.Silent, MemberTrigger.ReleaseSlot, MemberPresence.Silent, "member.release-slot", "no WAL is retained for the member until it reports again"),
        new(MemberPresence.Alive, MemberTrigger.Remove, MemberPresence.Unknown, "member.remove", "an operator removed the member"),
        new(MemberPresence.Silent, MemberTrigger.Remove, MemberPresence.Unknown, "member.remove", "an operator removed the member"),
    ],
    new Dictionary<MemberTrigger, ImmutableArray<Guard>>
    {
        [MemberTrigger.Touch] =
        [
            Guard.For<TouchMember>("the node is registered and is not a witness", static (asked, c) =>
                asked.State.Peers.GetValueOrDefault(c.Node) is { Kind: PeerKind.Data } ? null : new(OutcomeCode.UnknownNode, Why.NoDataNode.Of(c.Node))),
            Guard.For<TouchMember>("no newer report from the same agent process was applied", static (asked, c) =>
                asked.State.Members.TryGetValue(c.Node, out Member? member) && asked.IsOvertakenBy(member.LastTouch)
                    ? new(OutcomeCode.TooOld, Why.ReportOvertaken.Of(c.Node, member.LastTouch, asked.Id))
                    : null),
        ],
        [MemberTrigger.Expire] = Unheard<ExpireMember>(static c => (c.Node, c.LastTouchIndex)),
        [MemberTrigger.ReleaseSlot] =
        [
            .. Unheard<ReleaseMemberSlot>(static c => (c.Node, c.LastTouchIndex)),
            Guard.For<ReleaseMemberSlot>("the feature level supports releasing member slots", static (asked, _) => asked.State.FeatureLevel >= FeatureLevels.SlotsLevel
                ? null
                : new(OutcomeCode.FeatureLevel, Why.SlotsLater.Of(asked.State.FeatureLevel, FeatureLevels.SlotsLevel))),
            Guard.For<ReleaseMemberSlot>("the member is neither manually fenced nor in node maintenance", static (asked, c) =>
                asked.State.Members.GetValueOrDefault(c.Node) is { Presence: MemberPresence.Silent, IsSetAside: true }
                    ? new(OutcomeCode.RequestConflict, Why.SlotIsKept.Of(c.Node))
                    : null),
        ],
    },
    static (_, asked) => asked.Command switch
    {
        ExpireMember c when asked.State.Members.TryGetValue(c.Node, out Member? member) =>
            new(OutcomeCode.IllegalTransition, Why.IsAlready.Of(c.Node, member.Presence.ToString().ToLowerInvariant())),
        ReleaseMemberSlot c when asked.State.Members.TryGetValue(c.Node, out Member? member) =>
            new(OutcomeCode.IllegalTransition, Why.Is.Of(c.Node, member.Presence.ToString().ToLowerInvariant())),
        _ => ClusterLifecycle.Illegal(asked),
    });

    private static ImmutableArray<Guard> Unheard<TCommand>(Func<TCommand, (NodeName Node, long LastTouchIndex)> named)
        where TCommand : Command =>
    [
        Guard.For<TCommand>("the node is a member", (asked, c) =>
            asked.State.Members.ContainsKey(named(c).Node) ? null : new(OutcomeCode.UnknownNode, Why.UnknownMember.Of(named(c).Node))),
        Guard.For<TCommand>("the member has not reported in the meantime", (asked, c) =>
            asked.State.Members.GetValueOrDefault(named(c).Node) is { } member && member.LastTouchIndex != named(c).LastTouchIndex
                ? new(OutcomeCode.LeaseRenewed, Why.ReportedSince.Of(member.Name, member.LastTouchIndex, named(c).LastTouchIndex))
                : null),
    ];
}
