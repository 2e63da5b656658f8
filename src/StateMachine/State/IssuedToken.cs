using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>A join token as the Raft log knows it. The secret itself is never stored.</summary>
/// <param name="Hash">SHA-256 of the secret.</param>
/// <param name="ExpiresUnixMs">The end of its validity, compared with the clock of the agent that is asked.</param>
/// <param name="Uses">The number of nodes that may join with it.</param>
/// <param name="Claims">
/// One hash for each use, of a random value that the joining machine keeps. An interrupted join presents the same value
/// again, and needs no second use.
/// </param>
public sealed record IssuedToken(string Hash, long ExpiresUnixMs, int Uses, ImmutableArray<string> Claims)
{
    /// <summary>The number of tokens in the state. A further token replaces the oldest.</summary>
    public const int Capacity = 100;

    /// <summary>The highest number of uses.</summary>
    public const int MostUses = 100;

    /// <summary>The longest validity, in seconds.</summary>
    public const int LongestSeconds = 7 * 24 * 3600;
}

/// <summary>An operator made a join token.</summary>
/// <param name="ExpiresUnixMs">The end of its validity.</param>
/// <param name="Uses">The number of nodes that may join with it.</param>
public sealed record JoinTokenIssued(long ExpiresUnixMs, int Uses) : ClusterEvent;

/// <summary>A machine received the cluster's secrets for a join token.</summary>
/// <param name="Node">The name that the machine gave.</param>
/// <param name="UsesLeft">The remaining uses of the token.</param>
public sealed record JoinTokenUsed(NodeName Node, int UsesLeft) : ClusterEvent;
