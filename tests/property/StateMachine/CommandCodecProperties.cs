using FsCheck.Xunit;
using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.PropertyTests.StateMachine;

/// <summary>The log's entries: what was written is read, and nothing else is.</summary>
[Properties(QuietOnSuccess = true)]
public sealed class CommandCodecProperties
{
    public static TheoryData<string> Commands => [.. AnyValue.CommandTypes.Select(static type => type.Name)];

    private static Type TypeOf(string name) => AnyValue.CommandTypes.Single(type => type.Name == name);

    [Theory]
    [MemberData(nameof(Commands))]
    public void Every_command_survives_the_round_trip_field_by_field(string command)
    {
        var any = new AnyValue(new Random(1));
        for (int i = 0; i < 300; i++)
        {
            CommandEnvelope envelope = any.Envelope(TypeOf(command));
            byte[] bytes = CommandCodec.Encode(envelope);
            CommandEnvelope read = CommandCodec.Decode(bytes);
            Assert.Equal(AnyValue.Describe(envelope), AnyValue.Describe(read));
            Assert.Equal(bytes, CommandCodec.Encode(read));
        }
    }

    [Theory]
    [MemberData(nameof(Commands))]
    public void Truncated_and_longer_entries_are_refused(string command)
    {
        var any = new AnyValue(new Random(2));
        for (int i = 0; i < 10; i++)
        {
            byte[] bytes = CommandCodec.Encode(any.Envelope(TypeOf(command)));
            for (int length = 0; length < bytes.Length; length++)
                Assert.Throws<UndecodableException>(() => CommandCodec.Decode(bytes.AsSpan(0, length)));
            Assert.Throws<UndecodableException>(() => CommandCodec.Decode([.. bytes, 0]));
            Assert.Throws<UndecodableException>(() => CommandCodec.Decode([.. bytes, 7, 255, 1]));
        }
    }

    [Theory]
    [MemberData(nameof(Commands))]
    public void A_flipped_byte_gives_a_command_or_a_refusal_and_nothing_else(string command)
    {
        var random = new Random(3);
        var any = new AnyValue(random);
        for (int i = 0; i < 5; i++)
        {
            byte[] bytes = CommandCodec.Encode(any.Envelope(TypeOf(command)));
            for (int at = 0; at < bytes.Length; at++)
            {
                byte kept = bytes[at];
                bytes[at] ^= (byte)(1 << random.Next(8));
                DecodesOrRefuses(bytes);
                bytes[at] = 255;
                DecodesOrRefuses(bytes);
                bytes[at] = kept;
            }
        }
    }

    [Fact]
    public void Unknown_versions_and_kinds_are_refused()
    {
        var any = new AnyValue(new Random(4));
        HashSet<byte> known = [];
        foreach (Type type in AnyValue.CommandTypes)
        {
            byte[] bytes = CommandCodec.Encode(any.Envelope(type));
            Assert.True(known.Add(bytes[1]), $"{type.Name} shares a tag");
            for (int version = 0; version < 256; version++)
            {
                if (version is CommandCodec.Version or CommandCodec.RequestedVersion) continue;
                bytes[0] = (byte)version;
                Assert.Throws<UndecodableException>(() => CommandCodec.Decode(bytes));
            }
        }
        for (int tag = 0; tag < 256; tag++)
        {
            if (known.Contains((byte)tag)) continue;
            byte[] bytes = CommandCodec.Encode(any.Envelope(typeof(WipeCluster)));
            bytes[1] = (byte)tag;
            Assert.Throws<UndecodableException>(() => CommandCodec.Decode(bytes));
        }
    }

    /// <summary>The numbers in the log never change their meaning: the table is written down here a second time.</summary>
    [Fact]
    public void Tags_are_the_ones_that_logs_in_the_field_contain()
    {
        string[] inOrder =
        [
            "ClaimInitialization", "AbandonInitialization", "ExpireInitialization", "CompleteInitialization", "StandForElection",
            "DeclineElection", "WithdrawFromElection", "CloseElection", "RenewLeader", "ReleaseLeader", "ExpireLeader", "ReportPromoted",
            "ReportCheckpointed", "TouchMember", "ExpireMember", "PatchConfig", "ReplaceConfig", "RequestHandover", "ClearHandover",
            "SetSyncState", "AppendHistory", "SetFailsafeTopology", "RegisterPeer", "RemovePeer", "RaiseFeatureLevel", "RaiseGeneration",
            "WipeCluster", "ScheduleRestart", "ClearRestart", "ReportFenced", "TellProxy",
        ];
        var any = new AnyValue(new Random(5));
        for (int i = 0; i < inOrder.Length; i++)
        {
            CommandEnvelope envelope = any.Envelope(TypeOf(inOrder[i]));
            if (envelope.Command is TouchMember touch) envelope = envelope with { Command = new Level10Touch(touch.Node, new()) };
            if (envelope.Command is RegisterPeer register)
                envelope = envelope with { Command = new RegisterPeer(register.Peer with { IsNonVoter = false }) };
            if (envelope.Command is RaiseFeatureLevel) envelope = envelope with { Command = new RaiseFeatureLevel(10) };
            if (envelope.Command is RenewLeader renewal)
                envelope = envelope with { Command = renewal with { IsParked = false, ServedUnixMs = null } };
            Assert.Equal(i + 1, CommandCodec.Encode(envelope)[1]);
        }
        Assert.Equal(40, CommandCodec.Encode(any.Envelope(typeof(ReleaseMemberSlot)))[1]);
        Assert.Equal(41, CommandCodec.Encode(any.Envelope(typeof(ReportSlot)))[1]);
        Assert.Equal(65, CommandCodec.Encode(any.Envelope(typeof(PledgeDetached)))[1]);
        Assert.Equal(80, CommandCodec.Encode(any.Envelope(typeof(FollowRemote)))[1]);
        Assert.Equal(81, CommandCodec.Encode(any.Envelope(typeof(ReportStandbyLeader)))[1]);
        Assert.Equal(96, CommandCodec.Encode(any.Envelope(typeof(SetNodeMode)))[1]);
        Assert.Equal(97, CommandCodec.Encode(any.Envelope(typeof(EndNodeMode)))[1]);
        Assert.Equal(98, CommandCodec.Encode(any.Envelope(typeof(NoteRequest)))[1]);
        Assert.Equal(104, CommandCodec.Encode(any.Envelope(typeof(HoldClients)))[1]);
        Assert.Equal(105, CommandCodec.Encode(any.Envelope(typeof(ReportResumed)))[1]);
        Assert.Equal(112, CommandCodec.Encode(new(new(1, 1), 0, new RemovePeer(new("a")) { Stopped = new(1, 2) }))[1]);
        Assert.Equal(132, CommandCodec.Encode(new(new(1, 1), 0, new RegisterPeer(new(new("a"), "a:1", "", PeerKind.Data)) { SetsVote = true }))[1]);
        Assert.Equal(120, CommandCodec.Encode(new(new(1, 1), 0, WithReasons(any)))[1]);
        Assert.Equal(121, CommandCodec.Encode(any.Envelope(typeof(ReportBlocked)))[1]);
        Assert.Equal(128, CommandCodec.Encode(any.Envelope(typeof(Level10Touch)))[1]);
        Assert.Equal(233, CommandCodec.Encode(any.Envelope(typeof(TouchMember)))[1]);
        Assert.Equal(130, CommandCodec.Encode(any.Envelope(typeof(ClaimReclone)))[1]);
        Assert.Equal(131, CommandCodec.Encode(any.Envelope(typeof(ReportDiscardedWal)))[1]);
        Assert.Equal(176, CommandCodec.Encode(any.Envelope(typeof(ReportWitness)))[1]);
        ProxyHost proxy = ((SetProxy)any.Of(typeof(SetProxy))!).Proxy;
        Assert.Equal(177, CommandCodec.Encode(new(new(1, 1), 0, new SetProxy(proxy with { ReplicaPort = 0 })))[1]);
        Assert.Equal(240, CommandCodec.Encode(new(new(1, 1), 0, new SetProxy(proxy with { ReplicaPort = 5001 })))[1]);
        Assert.Equal(178, CommandCodec.Encode(any.Envelope(typeof(RemoveProxy)))[1]);
        Assert.Equal(248, CommandCodec.Encode(any.Envelope(typeof(RaiseStoredLevel)))[1]);
        Assert.Equal(232, CommandCodec.Encode(any.Envelope(typeof(ReportSubscription)))[1]);
    }

    [Theory]
    [InlineData(DataContinuity.Restarted)]
    [InlineData(DataContinuity.Reverted)]
    [InlineData(DataContinuity.Refilled)]
    public void The_continuity_of_a_candidacy_comes_back(DataContinuity continuity)
    {
        StandForElection stand = (StandForElection)new AnyValue(new Random(7)).Of(typeof(StandForElection))! with { Continuity = continuity };
        byte[] bytes = CommandCodec.Encode(new(new(1, 1), 0, stand));
        Assert.Equal((129, AnyValue.Describe(stand)), (bytes[1], AnyValue.Describe(CommandCodec.Decode(bytes).Command)));
    }

    private static SetSyncState WithReasons(AnyValue any) => (SetSyncState)any.Of(typeof(SetSyncState))! with
    {
        Departures = [.. Enum.GetValues<SyncReason>().Select(static reason => new SyncDeparture(new($"n{reason}"), reason))],
    };

    [Fact]
    public void The_reasons_of_a_change_of_the_set_come_back()
    {
        SetSyncState change = WithReasons(new(new Random(6)));
        Assert.Equal(AnyValue.Describe(change), AnyValue.Describe(CommandCodec.Decode(CommandCodec.Encode(new(new(1, 1), 0, change))).Command));
    }

    [Property(MaxTest = 2000)]
    public void Random_bytes_are_never_anything_but_a_refusal_or_a_command(byte[] bytes, byte tag)
    {
        DecodesOrRefuses(bytes);
        DecodesOrRefuses([CommandCodec.Version, (byte)(tag % 42), .. new byte[24], .. bytes]);
    }

    [Property(MaxTest = 500)]
    public void Outcomes_survive_the_round_trip_and_random_bytes_are_refused(long index, byte[] bytes)
    {
        Grounds coded = ClusterStateMachine.Apply(ClusterState.Empty with { FeatureLevel = FeatureLevels.OldestActiveLevel },
            new(new(1, 1), 0, new RemovePeer(new("世界"))), 1).Outcome.Why;
        Assert.Equal(("peer.unknown", "世界"), (coded.Code, coded.Values[0]));
        foreach (OutcomeCode code in Enum.GetValues<OutcomeCode>())
        {
            var said = new Outcome(code, index, coded);
            Assert.Equal(said, CommandCodec.DecodeOutcome(CommandCodec.EncodeOutcome(said)));
            var outcome = new Outcome(code, index, Grounds.Said($"Grund {index} 世界"));
            byte[] encoded = CommandCodec.EncodeOutcome(outcome);
            Assert.Equal(outcome, CommandCodec.DecodeOutcome(encoded));
            Assert.Throws<UndecodableException>(() => CommandCodec.DecodeOutcome([.. encoded, 0]));
            Assert.Throws<UndecodableException>(() => CommandCodec.DecodeOutcome(encoded.AsSpan(0, encoded.Length - 1)));
            encoded[2] = 1;
            Assert.Throws<UndecodableException>(() => CommandCodec.DecodeOutcome(encoded));
        }
        try
        {
            CommandCodec.DecodeOutcome(bytes);
        }
        catch (UndecodableException)
        {
            // The only exception allowed.
        }
    }

    private static void DecodesOrRefuses(byte[] bytes)
    {
        try
        {
            CommandEnvelope read = CommandCodec.Decode(bytes);
            Assert.Equal(AnyValue.Describe(read), AnyValue.Describe(CommandCodec.Decode(CommandCodec.Encode(read))));
        }
        catch (UndecodableException)
        {
            // The only exception allowed.
        }
    }
}
