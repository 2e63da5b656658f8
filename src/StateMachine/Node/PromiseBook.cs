using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>
/// What a node promised in failsafe mode, and where it stood for election: what the one does the other must see. A driver that answers questions beside the
/// turns of its node keeps this in one place, and asks it right before a stand is sent.
/// </summary>
/// <param name="Self">This node.</param>
/// <param name="StartedMs">When this life of the agent began, CLOCK_BOOTTIME milliseconds.</param>
public sealed record PromiseBook(NodeName Self, long StartedMs)
{
    /// <summary>The newest promise; it may be over.</summary>
    public FailsafePromise? Newest { get; init; }
    /// <summary>Whether an earlier life gave it: it is bounded by the state as it is now, which may not be known yet when the agent starts.</summary>
    public bool IsRestored { get; init; }
    /// <summary>Whether nothing is known of what an earlier life promised: it may bind for ttl from the start.</summary>
    public bool IsLost { get; init; }
    /// <summary>The vacancy in which this life of the agent stood last; it counts although the log may not have it yet.</summary>
    public VacancyId? StoodIn { get; init; }

    /// <summary>What binds now, or null.</summary>
    /// <param name="state">The applied state.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public FailsafePromise? Current(ClusterState state, long nowMs)
    {
        if (Binding(state, nowMs) is { } known) return known;
        long untilMs = StartedMs + state.Settings.TtlMs;
        return IsLost && !state.FailsafeTopology.IsEmpty && nowMs < untilMs ? new(new("an unknown primary"), Epoch.None, untilMs) : null;
    }

    /// <summary>Notes that this node is about to stand; null when it promised not to.</summary>
    /// <param name="vacancy">In which vacancy.</param>
    /// <param name="state">The applied state, as it is now.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public PromiseBook? Stand(VacancyId vacancy, ClusterState state, long nowMs) => Current(state, nowMs) is null ? this with { StoodIn = vacancy } : null;

    /// <summary>Answers a primary without quorum. A yes binds from now on, before it is written; only the answer may wait for the disk.</summary>
    /// <param name="question">The question.</param>
    /// <param name="state">The applied state, as it is now.</param>
    /// <param name="mayBeWritable">Whether anything of the own instance may commit.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds, read at or after the receipt.</param>
    public (PromiseBook Next, FailsafeAnswer Answer) Answer(FailsafeQuestion question, ClusterState state, bool mayBeWritable, long nowMs)
    {
        FailsafeAnswer answer = FailsafePromises.Answer(new(Self, state, mayBeWritable, StoodIn, Binding(state, nowMs)), question, nowMs);
        return (answer.Promise is { } given ? this with { Newest = given, IsRestored = false } : this, answer);
    }

    private FailsafePromise? Binding(ClusterState state, long nowMs)
    {
        FailsafePromise? known = IsRestored ? Newest?.Restored(StartedMs, state) : Newest;
        return known?.Binds(state, nowMs) == true ? known : null;
    }
}
