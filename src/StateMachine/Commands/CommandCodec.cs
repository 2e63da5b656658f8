using System.Buffers;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>
/// Binary form of log entries: version byte, tag byte, proposal id, wall clock, fields in order. Little-endian, no padding.
/// Tags are never reused; a new field needs a new tag or a new version. The agent uses version 3 for compressed entries.
/// </summary>
public static class CommandCodec
{
    /// <summary>Format version written for what nodes do by themselves.</summary>
    public const byte Version = 1;

    /// <summary>Format version of entries that say who asked for them, behind the clock.</summary>
    public const byte RequestedVersion = 2;

    /// <summary>Encodes an entry.</summary>
    public static byte[] Encode(CommandEnvelope envelope)
    {
        var buffer = new ArrayBufferWriter<byte>(256);
        var writer = new WireWriter(buffer);
        writer.Byte(envelope.By is null ? Version : RequestedVersion);
        writer.Byte((byte)envelope.Command.Tag);
        writer.UInt64(envelope.Id.Proposer);
        writer.UInt64(envelope.Id.Sequence);
        writer.Int64(envelope.UnixMs);
        if (envelope.By is { } by)
        {
            writer.Text(by.User);
            writer.Text(by.Login);
            writer.Text(by.Address);
            writer.Text(by.Reason);
        }
        envelope.Command.Write(writer);
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Decodes an entry.</summary>
    /// <exception cref="UndecodableException">Unknown version or tag, truncated, or bytes left over.</exception>
    public static CommandEnvelope Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        byte version = reader.Byte();
        if (version is not (Version or RequestedVersion))
            throw new UndecodableException(
                $"The entry has format version {version}; this agent reads versions {Version} and {RequestedVersion}. Upgrade this node.");
        byte tag = reader.Byte();
        CommandId id = new(reader.UInt64(), reader.UInt64());
        long unixMs = reader.Int64();
        Requester? by = version == RequestedVersion ? new(reader.Text(), reader.Text(), reader.Text(), reader.Text()) : null;
        Command command = Read(ref reader, tag);
        if (!reader.AtEnd) throw new UndecodableException($"An entry of kind {(CommandTag)tag} has bytes left over.");
        return new(id, unixMs, command) { By = by };
    }

    /// <summary>Set in the code of an outcome whose reason is a code with values; without it a text follows.</summary>
    private const uint CodedReason = 0x1_0000;

    /// <summary>Binary form of an outcome: code, index, reason.</summary>
    public static byte[] EncodeOutcome(Outcome outcome)
    {
        var buffer = new ArrayBufferWriter<byte>(32);
        var writer = new WireWriter(buffer);
        bool coded = outcome.Why.Code.Length > 0;
        writer.UInt32((uint)outcome.Code | (coded ? CodedReason : 0));
        writer.Int64(outcome.Index);
        if (coded)
        {
            writer.Text(outcome.Why.Code);
            writer.Int32(outcome.Why.Values.Length);
        }
        foreach (string value in outcome.Why.Values) writer.Text(value);
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Decodes an outcome.</summary>
    /// <exception cref="UndecodableException">The bytes are no outcome.</exception>
    public static Outcome DecodeOutcome(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        uint code = reader.UInt32();
        bool coded = (code & CodedReason) != 0;
        code &= ~CodedReason;
        if (code > ushort.MaxValue || !Enum.IsDefined((OutcomeCode)code)) throw new UndecodableException($"There is no outcome code {code}.");
        long index = reader.Int64();
        Outcome outcome = new((OutcomeCode)code, index, coded ? ReadReason(ref reader) : Grounds.Said(reader.Text()));
        if (!reader.AtEnd) throw new UndecodableException("An outcome has bytes left over.");
        return outcome;
    }

    private static Grounds ReadReason(ref WireReader reader)
    {
        string code = reader.Text();
        if (code.Length == 0) throw new UndecodableException("The reason of an outcome has no code.");
        return new(code, reader.Texts());
    }

    /// <summary>Reads the fields of a command of the given kind.</summary>
    internal static Command Read(ref WireReader r, byte tag) => Enum.IsDefined((CommandTag)tag)
        ? Read(ref r, (CommandTag)tag)
        : throw new UndecodableException($"The entry is of kind {tag}, which this agent does not know. Upgrade this node.");

    // Without a default arm, a kind that has no reader is a compile error (CS8509).
#pragma warning disable CS8524
    private static Command Read(ref WireReader r, CommandTag tag) => tag switch
    {
        CommandTag.ClaimInitialization => ClaimInitialization.Read(ref r),
        CommandTag.AbandonInitialization => AbandonInitialization.Read(ref r),
        CommandTag.ExpireInitialization => ExpireInitialization.Read(ref r),
        CommandTag.CompleteInitialization => CompleteInitialization.Read(ref r),
        CommandTag.StandForElection => StandForElection.Read(ref r),
        CommandTag.DeclineElection => DeclineElection.Read(ref r),
        CommandTag.WithdrawFromElection => WithdrawFromElection.Read(ref r),
        CommandTag.CloseElection => CloseElection.Read(ref r),
        CommandTag.RenewLeader => RenewLeader.Read(ref r),
        CommandTag.RenewIdleLeader => RenewLeader.ReadIdle(ref r),
        CommandTag.ReleaseLeader => ReleaseLeader.Read(ref r),
        CommandTag.ExpireLeader => ExpireLeader.Read(ref r),
        CommandTag.ReportPromoted => ReportPromoted.Read(ref r),
        CommandTag.ReportCheckpointed => ReportCheckpointed.Read(ref r),
        CommandTag.TouchMember => Level10Touch.ReadPlain(ref r),
        CommandTag.ExpireMember => ExpireMember.Read(ref r),
        CommandTag.PatchConfig => PatchConfig.Read(ref r),
        CommandTag.ReplaceConfig => ReplaceConfig.Read(ref r),
        CommandTag.RequestFailover => RequestHandover.Read(ref r),
        CommandTag.ClearFailover => ClearHandover.Read(ref r),
        CommandTag.SetSyncState => SetSyncState.Read(ref r),
        CommandTag.AppendHistory => AppendHistory.Read(ref r),
        CommandTag.SetFailsafeTopology => SetFailsafeTopology.Read(ref r),
        CommandTag.RegisterPeer => RegisterPeer.Read(ref r),
        CommandTag.RemovePeer => RemovePeer.Read(ref r),
        CommandTag.RaiseFeatureLevel or CommandTag.RaiseFeatureLevelAbove10 => RaiseFeatureLevel.Read(ref r),
        CommandTag.RaiseStoredLevel => new RaiseStoredLevel(),
        CommandTag.RaiseGeneration => RaiseGeneration.Read(ref r),
        CommandTag.WipeCluster => WipeCluster.Read(ref r),
        CommandTag.ScheduleRestart => ScheduleRestart.Read(ref r),
        CommandTag.ClearRestart => ClearRestart.Read(ref r),
        CommandTag.ReportFenced => ReportFenced.Read(ref r),
        CommandTag.TellProxy => TellProxy.Read(ref r),
        CommandTag.ReleaseMemberSlot => ReleaseMemberSlot.Read(ref r),
        CommandTag.ReportSlot => ReportSlot.Read(ref r),
        CommandTag.ReportSubscription => ReportSubscription.Read(ref r),
        CommandTag.RequestLossyFailover => RequestHandover.Read(ref r) with { AcceptsDataLoss = true },
        CommandTag.PledgeDetached => PledgeDetached.Read(ref r),
        CommandTag.FollowRemote => FollowRemote.Read(ref r),
        CommandTag.ReportStandbyLeader => ReportStandbyLeader.Read(ref r),
        CommandTag.SetNodeMode => SetNodeMode.Read(ref r),
        CommandTag.EndNodeMode => EndNodeMode.Read(ref r),
        CommandTag.NoteRequest => NoteRequest.Read(ref r),
        CommandTag.HoldClients => HoldClients.Read(ref r),
        CommandTag.ReportResumed => ReportResumed.Read(ref r),
        CommandTag.RemoveStoppedPeer => RemovePeer.ReadStopped(ref r),
        CommandTag.SetSyncStateWithReasons => SetSyncState.ReadWithReasons(ref r),
        CommandTag.ReportBlocked => ReportBlocked.Read(ref r),
        CommandTag.TouchMemberWithWal => Level10Touch.ReadExtended(ref r),
        CommandTag.TouchMemberTyped => TouchMember.Read(ref r),
        CommandTag.StandWithContinuity => StandForElection.ReadWithContinuity(ref r),
        CommandTag.StandWithoutLaterWal => StandForElection.ReadWithoutLaterWal(ref r),
        CommandTag.ClaimReclone => ClaimReclone.Read(ref r),
        CommandTag.ReportDiscardedWal => ReportDiscardedWal.Read(ref r),
        CommandTag.RegisterPeerWithVote => RegisterPeer.ReadWithVote(ref r),
        CommandTag.RegisterPeerWithSite => RegisterPeer.ReadWithSite(ref r),
        CommandTag.StartOperation => StartOperation.Read(ref r),
        CommandTag.AdvanceOperation => AdvanceOperation.Read(ref r),
        CommandTag.EndOperation => EndOperation.Read(ref r),
        CommandTag.ReportTask => ReportTask.Read(ref r),
        CommandTag.CommitUpgrade => CommitUpgrade.Read(ref r),
        CommandTag.RollBackUpgrade => RollBackUpgrade.Read(ref r),
        CommandTag.FinishUpgrade => FinishUpgrade.Read(ref r),
        CommandTag.IssueJoinToken => IssueJoinToken.Read(ref r),
        CommandTag.UseJoinToken => UseJoinToken.Read(ref r),
        CommandTag.ReportPromotedWithHistory => ReportPromoted.ReadWithHistory(ref r),
        CommandTag.SetArchiveState => SetArchiveState.Read(ref r),
        CommandTag.RecordBackup => RecordBackup.Read(ref r),
        CommandTag.RecordBackupWithFinding => RecordBackup.ReadWithFinding(ref r),
        CommandTag.RecordBackupWithReplayedWal => RecordBackup.ReadWithReplayedWal(ref r),
        CommandTag.ReportWitness => ReportWitness.Read(ref r),
        CommandTag.SetProxy => SetProxy.Read(ref r),
        CommandTag.SetProxyWithReplicaPort => SetProxy.ReadWithReplicaPort(ref r),
        CommandTag.RemoveProxy => RemoveProxy.Read(ref r),
        CommandTag.RecordConnection => RecordConnection.Read(ref r),
        CommandTag.AnswerConnection => AnswerConnection.Read(ref r),
        CommandTag.ReportWalGap => ReportWalGap.Read(ref r),
    };
#pragma warning restore CS8524
}
