using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Records the problems of a witness, which has no member report. From feature level 9.</summary>
/// <param name="Node">The witness.</param>
/// <param name="Problems">All of its problems.</param>
public sealed record ReportWitness(NodeName Node, ProblemList Problems) : Command
{
    internal override CommandTag Tag => CommandTag.ReportWitness;

    internal override void Write(WireWriter w) => ReportCodec.WriteProblems(w.Node(Node), Problems);

    internal static ReportWitness Read(ref WireReader r) => new(r.Node(), ReportCodec.ReadProblems(ref r));
}
