using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>Whether a node is registered as a voter.</summary>
public enum PeerState
{
    /// <summary>The cluster does not know it.</summary>
    Unknown,
    /// <summary>It is registered.</summary>
    Registered,
}

/// <summary>What changes it.</summary>
public enum PeerTrigger
{
    /// <summary>It says who it is and where it is reached.</summary>
    Register,
    /// <summary>An operator removes it.</summary>
    Remove,
}

/// <summary>The lifecycle of a voter as one table.</summary>
public static class PeerLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<PeerState, PeerTrigger> Table { get; } = new(
        [
            new(PeerState.Unknown, PeerTrigger.Register, PeerState.Registered, "peer.register", "a voter registered its name and addresses"),
            new(PeerState.Registered, PeerTrigger.Register, PeerState.Registered, "peer.register", "the node's REST API address or its vote changed"),
            new(PeerState.Registered, PeerTrigger.Remove, PeerState.Unknown, "peer.remove", "an operator removed the voter"),
        ],
        new Dictionary<PeerTrigger, ImmutableArray<Guard>>
        {
            [PeerTrigger.Register] =
            [
                Guard.For<RegisterPeer>("the voter has a name and a Raft address", static (_, c) =>
                    c.Peer.Name.Value.Length == 0 || c.Peer.RaftAddress.Length == 0 ? new(OutcomeCode.Invalid, Why.PeerIncomplete.Of()) : null),
                Guard.For<RegisterPeer>("the name is not registered with another Raft address or role (witness or data node)", WhyNotTheSame),
                Guard.For<RegisterPeer>("no other voter has the same Raft address", static (asked, c) =>
                    asked.State.Peers.Values.FirstOrDefault(known => known.RaftAddress == c.Peer.RaftAddress && known.Name != c.Peer.Name) is { } other
                        ? new(OutcomeCode.NameTaken, Why.AddressTaken.Of(c.Peer.RaftAddress, other.Name))
                        : null),
                Guard.For<RegisterPeer>("a non-voter needs feature level 7, and a voter becomes one only while another member is the leader",
                    static (asked, c) => c is { SetsVote: true, Peer.IsNonVoter: true } ? NonVoterRules.WhyNotNonVoter(asked.State, c.Peer) : null),
            ],
            [PeerTrigger.Remove] =
            [
                Guard.For<RemovePeer>("the voter is registered", static (asked, c) =>
                    asked.State.Peers.ContainsKey(c.Node) ? null : new(OutcomeCode.UnknownNode, Why.UnknownPeer.Of(c.Node))),
                Guard.For<RemovePeer>("an operator's confirmation that PostgreSQL is stopped refers to the open leader election", static (asked, c) =>
                {
                    if (c.Stopped is not { } named) return null;
                    if (asked.State.FeatureLevel < FeatureLevels.LongMemoryLevel)
                        return new(OutcomeCode.FeatureLevel, Why.RemovalsLater.Of(asked.State.FeatureLevel, FeatureLevels.LongMemoryLevel));
                    // Somebody led since, and may write again.
                    VacancyId open = asked.State.Vacancy?.Id ?? default;
                    return open == named ? null : new(OutcomeCode.StaleVacancy, Why.OtherVacancy.Of(open, named));
                }),
                Guard.For<RemovePeer>("the voter is not the leader, is not initializing the cluster, and is not the last member of a failsafe topology whose primary may still accept writes",
                    static (asked, c) => ClusterChecks.WhyNotRemoved(asked.State, c.Node, c.Stopped is not null)),
            ],
        },
        static (_, asked) => ClusterLifecycle.Illegal(asked));

    /// <summary>The state that a voter is in.</summary>
    public static PeerState StateOf(Peer? peer) => peer is null ? PeerState.Unknown : PeerState.Registered;

    private static Refusal? WhyNotTheSame(Asked asked, RegisterPeer c)
    {
        if (!asked.State.Peers.TryGetValue(c.Peer.Name, out Peer? known)) return null;
        if (known.RaftAddress != c.Peer.RaftAddress)
            return new(OutcomeCode.NameTaken, Why.NameTaken.Of(c.Peer.Name, known.RaftAddress, c.Peer.RaftAddress));
        return known.Kind == c.Peer.Kind
            ? null
            : new(OutcomeCode.NameTaken,
                Why.OtherKind.Of(c.Peer.Name, known.Kind.ToString().ToLowerInvariant(), c.Peer.Kind.ToString().ToLowerInvariant()));
    }
}
