using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>
/// The primary records what it sees under a member's name. Needs <see cref="FeatureLevels.EvidenceLevel"/>.
/// </summary>
/// <param name="Epoch">The primary's epoch.</param>
/// <param name="Node">The member.</param>
/// <param name="Check">The new check. Its index is that of the check which it replaces, or 0.</param>
public sealed record RecordConnection(Epoch Epoch, NodeName Node, ConnectionCheck Check) : Command
{
    internal override CommandTag Tag => CommandTag.RecordConnection;

    internal override void Write(WireWriter w)
    {
        w.Epoch(Epoch).Node(Node).UInt64(Check.Connections).UInt64(Check.Incarnation.Value).Byte((byte)Check.Verdict);
        w.UInt32(Check.Confirmed.Timeline.Value).UInt64(Check.Confirmed.Lsn.Value);
        w.Bool(Check.IsOpen).Bool(Check.IsNewWal).Int64(Check.Index);
    }

    internal static RecordConnection Read(ref WireReader r) => new(r.Epoch(), r.Node(),
        new(r.UInt64(), new(r.UInt64()), r.Enum<ConnectionVerdict>(), new(new(r.UInt32()), new(r.UInt64())))
        {
            IsOpen = r.Bool(),
            IsNewWal = r.Bool(),
            Index = r.Int64(),
        });
}

/// <summary>A member answers the open check of its name. Needs <see cref="FeatureLevels.EvidenceLevel"/>.</summary>
/// <param name="Node">The member.</param>
/// <param name="CheckIndex">
/// The <see cref="ConnectionCheck.Index"/> that the member saw before it looked at its WAL.
/// </param>
/// <param name="Answer">The result.</param>
public sealed record AnswerConnection(NodeName Node, long CheckIndex, ConnectionAnswer Answer) : Command
{
    internal override CommandTag Tag => CommandTag.AnswerConnection;

    internal override void Write(WireWriter w) => w.Node(Node).Int64(CheckIndex).Byte((byte)Answer);

    internal static AnswerConnection Read(ref WireReader r) => new(r.Node(), r.Int64(), r.Enum<ConnectionAnswer>());
}

/// <summary>
/// The winner of an election lacks WAL that it was elected with. Needs <see cref="FeatureLevels.EvidenceLevel"/>.
/// </summary>
/// <param name="Epoch">The winner's epoch.</param>
/// <param name="Found">The end of its last complete record.</param>
/// <param name="IsPromoted">Whether PostgreSQL may already have been promoted.</param>
public sealed record ReportWalGap(Epoch Epoch, Lsn Found, bool IsPromoted) : Command
{
    internal override CommandTag Tag => CommandTag.ReportWalGap;

    internal override void Write(WireWriter w) => w.Epoch(Epoch).UInt64(Found.Value).Bool(IsPromoted);

    internal static ReportWalGap Read(ref WireReader r) => new(r.Epoch(), new(r.UInt64()), r.Bool());
}
