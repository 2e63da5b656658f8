using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <summary>What one node has of the replicated log: applied entry by entry, or by a snapshot that skips some.</summary>
internal sealed class AppliedLog(World world, SimHost host)
{
    private bool appliesItself;

    /// <summary>Entries applied.</summary>
    public int Applied { get; private set; }
    public ClusterState State { get; private set; } = ClusterState.Empty;
    /// <summary>When this life of the agent applied what may expire.</summary>
    public ExpiryTimers Clock { get; private set; } = ExpiryTimers.Empty;
    /// <summary>Whether the state was current at some time since the agent started.</summary>
    public bool IsCurrent { get; private set; }
    /// <summary>How many entries it has to have for that; negative while nobody told it.</summary>
    public long BarrierAt { get; set; } = -1;
    /// <summary>Whether the node takes itself for the leader of the group.</summary>
    public bool BelievesToLead { get; set; }

    /// <summary>The applied state after a restart: the last snapshot; the log is replayed from there once a leader says how far it is committed.</summary>
    public void Recover()
    {
        (Clock, IsCurrent, BarrierAt, BelievesToLead) = (ExpiryTimers.Empty, false, -1, false);
        if (Applied > 0) Applied = world.Rng.Between(0, Applied);
        State = world.Log.StateAt(Applied);
        appliesItself = world.Rng.Chance(0.3) && !world.Options.BreaksApply;
        if (appliesItself && Applied > 0) State = SnapshotCodec.Decode(SnapshotCodec.Encode(State));
        if (Applied > 0) Clock = Clock.Observe(State, host.LocalMs);
    }

    public void Forget() => (Applied, State) = (0, ClusterState.Empty);

    /// <summary>Entries arrived; a stopped agent takes them when it goes on.</summary>
    public void Receive(int count) => host.WhenAwake(() => Deliver(count));

    /// <summary>Brings the applied state up to an entry, one by one or by a snapshot that skips them.</summary>
    private void Deliver(int count)
    {
        if (count <= Applied || count > world.Log.Entries.Count) return;
        bool bySnapshot = count - Applied > 1 && world.Rng.Chance(count - Applied > 20 ? 0.5 : 0.05);
        if (bySnapshot)
        {
            State = world.Log.StateAt(count);
            if (appliesItself) State = SnapshotCodec.Decode(SnapshotCodec.Encode(State));
            Applied = count;
            Clock = Clock.Observe(State, host.LocalMs);
        }
        while (Applied < count) ApplyNext();
        PassBarrier();
        host.Wake();
    }

    private void ApplyNext()
    {
        LogEntry entry = world.Log.Entries[Applied];
        State = appliesItself ? ClusterStateMachine.Apply(State, entry.Envelope, entry.Index).State : entry.Result.State;
        Applied++;
        Clock = Clock.Observe(State, host.LocalMs);
        if (appliesItself && Applied % 200 == 0) world.Oracle.CheckSame(State, Applied, $"node {host.Name}");
    }

    public void PassBarrier()
    {
        if (IsCurrent || BarrierAt < 0 || Applied < BarrierAt) return;
        IsCurrent = true;
        host.Wake();
    }
}
