using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>What becomes of a node that asks to be added to the Raft group.</summary>
public enum AdmissionVerdict
{
    /// <summary>It is added: it gets the log first, and a vote when it has it.</summary>
    Add,

    /// <summary>Not now; it asks again.</summary>
    Wait,

    /// <summary>Not as it is: somebody has to change something first.</summary>
    Refuse,
}

/// <summary>The answer to a node that asks to be added.</summary>
/// <param name="Verdict">What happens.</param>
/// <param name="Rule">Which rule decided.</param>
/// <param name="Reason">One sentence with what to do; empty when it is added.</param>
public sealed record Admission(AdmissionVerdict Verdict, string Rule, string Reason);

/// <summary>A node that asks to be added.</summary>
/// <param name="Scope">Name of the cluster that it wants to belong to.</param>
/// <param name="Peer">The node as it would register.</param>
/// <param name="KnowsGroup">Whether its Raft directory holds something of this group already.</param>
public sealed record Applicant(string Scope, Peer Peer, bool KnowsGroup)
{
    /// <summary>The system identifier of its data directory; 0 when it has no data, or runs a version that does not send it.</summary>
    public ulong SystemIdentifier { get; init; }
}

/// <summary>A voter as the Raft leader sees it.</summary>
/// <param name="Address">host:port of its Raft endpoint.</param>
/// <param name="SilentMs">Milliseconds since it was heard of; null when it never was.</param>
public sealed record VoterContact(string Address, long? SilentMs);

/// <summary>
/// Whether a node may be added without an operator. Every voter raises the number of votes that a decision needs, so at most one may be unready at a time:
/// while a voter is silent, or has not said who it is, the next one waits. So containers that come with new names cannot outnumber those that live, and no
/// voter is ever removed to make room.
/// </summary>
public static class AdmissionRules
{
    /// <summary>A voter that was heard of within this time is there.</summary>
    public const long SilenceMs = 5000;

    /// <summary>The answer.</summary>
    /// <param name="state">A state that was current.</param>
    /// <param name="scope">Name of the cluster.</param>
    /// <param name="voters">The voters now.</param>
    /// <param name="applicant">Who asks.</param>
    public static Admission Of(ClusterState state, string scope, IReadOnlyCollection<VoterContact> voters, Applicant applicant)
    {
        Peer own = applicant.Peer;
        if (applicant.Scope != scope)
            return Refuse("join.other-cluster",
                $"{own.Name} has scope {applicant.Scope}, but tried to join cluster {scope}; correct scope or raft.join on {own.Name}");
        if (RegistrationRules.Of(state, own.Name, own.RaftAddress, own.Kind) is { } refusal) return Refuse(refusal.Rule, refusal.Reason);
        if (voters.Any(voter => voter.Address == own.RaftAddress))
        {
            return applicant.KnowsGroup
                ? Wait("join.added", $"{own.RaftAddress} is already a voter and is waiting to receive the Raft log")
                // What the lost log had acknowledged must not be outvoted by an empty one.
                : Refuse("join.directory-lost", $"{own.Name} at {own.RaftAddress} is already a voter, but its Raft directory is empty, so its Raft log was lost. "
                    + $"Run `patroni-raft join --replace` on {own.Name}, or `patroni-raft raft remove {own.Name}` on another node");
        }
        // Its agent would end as soon as it was a voter, and the next failure would cost the quorum.
        if (applicant.SystemIdentifier != 0 && state.SystemIdentifier != 0 && applicant.SystemIdentifier != state.SystemIdentifier
            && applicant.SystemIdentifier != state.Upgrade?.OtherSystem)
            return Refuse("join.other-data", $"system ID mismatch: the data directory of {own.Name} has system identifier {applicant.SystemIdentifier}, but the "
                + $"cluster has {state.SystemIdentifier}; correct postgresql.data_dir, or move the directory away");
        // A non-voter does not change the quorum, so it need not wait for the voters.
        if (own.IsNonVoter)
        {
            return NonVoterRules.WhyNotNonVoter(state, own) is not { } early ? new(AdmissionVerdict.Add, "join.add", "")
                : early.Code == OutcomeCode.Invalid ? Refuse("join.non-voter", early.Why.Sentence)
                : Wait("join.non-voter", early.Why.Sentence);
        }
        foreach (VoterContact voter in voters)
        {
            Peer? known = state.Peers.Values.FirstOrDefault(peer => peer.RaftAddress == voter.Address);
            if (known is null) return Wait("join.one-at-a-time", $"the new voter {voter.Address} has not registered yet; nodes are added one at a time");
            if (voter.SilentMs is not { } silent || silent > SilenceMs)
                return Wait("join.silent-voter",
                    $"the voter {known.Name} at {voter.Address} does not respond, so adding a voter would put the quorum at risk; start {known.Name}, or run "
                        + $"`patroni-raft raft remove {known.Name}`");
        }
        return new(AdmissionVerdict.Add, "join.add", "");
    }

    /// <summary>The refusal when another node answers at the applicant's Raft address, or null.</summary>
    /// <param name="applicant">Who asks.</param>
    /// <param name="name">Who answered; null when it does not say.</param>
    public static Admission? OfAnswer(Applicant applicant, string? name) => name is null || name == applicant.Peer.Name.Value
        ? null
        : Refuse("join.other-node", $"the node at {applicant.Peer.RaftAddress} is {name}, not {applicant.Peer.Name}; set raft.self_addr to the joining node's own address");

    private static Admission Refuse(string rule, string reason) => new(AdmissionVerdict.Refuse, rule, reason);

    private static Admission Wait(string rule, string reason) => new(AdmissionVerdict.Wait, rule, reason);
}
