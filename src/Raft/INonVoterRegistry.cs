namespace Patroni.Raft.Raft;

/// <summary>What the applied state says about nodes that follow the log without a vote. Called from any thread.</summary>
public interface INonVoterRegistry
{
    /// <summary>A number that changes with every applied entry that non-voters must receive without delay.</summary>
    long Urgency { get; }

    /// <summary>Whether the node with that Raft address is registered as a non-voter.</summary>
    bool Contains(string address);
}
