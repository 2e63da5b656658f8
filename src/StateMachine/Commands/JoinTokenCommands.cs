using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Record a new join token.</summary>
/// <param name="Hash">SHA-256 of its secret.</param>
/// <param name="Seconds">Its validity.</param>
/// <param name="Uses">The number of nodes that may join with it.</param>
public sealed record IssueJoinToken(string Hash, int Seconds, int Uses) : Command
{
    internal override CommandTag Tag => CommandTag.IssueJoinToken;

    internal override void Write(WireWriter w) => w.Text(Hash).Int32(Seconds).Int32(Uses);

    internal static IssueJoinToken Read(ref WireReader r) => new(r.Text(), r.Int32(), r.Int32());
}

/// <summary>Spend one use of a join token. An agent hands out the secrets only after this command is accepted.</summary>
/// <param name="Hash">SHA-256 of the token's secret.</param>
/// <param name="Claim">Identifies the attempt, so that a repetition is free.</param>
/// <param name="Node">The name of the joining node.</param>
public sealed record UseJoinToken(string Hash, string Claim, NodeName Node) : Command
{
    internal override CommandTag Tag => CommandTag.UseJoinToken;

    internal override void Write(WireWriter w) => w.Text(Hash).Text(Claim).Node(Node);

    internal static UseJoinToken Read(ref WireReader r) => new(r.Text(), r.Text(), r.Node());
}
