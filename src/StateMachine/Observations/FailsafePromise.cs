using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>What a primary without quorum asks every member of the topology (Patroni: POST /failsafe).</summary>
/// <param name="Name">The primary.</param>
/// <param name="Epoch">The leadership under which it asks.</param>
/// <param name="TtlMs">How long the answer is to hold, from receipt, in milliseconds.</param>
public sealed record FailsafeQuestion(NodeName Name, Epoch Epoch, long TtlMs)
{
    /// <summary>Where the primary's replication slots are, and the primary itself: the log does not tell it meanwhile.</summary>
    public ImmutableArray<SlotPosition> Slots { get; init; } = [];
}

/// <summary>
/// A promise made by answering yes: until then this node does not stand for election, does not use a leadership that it won meanwhile, and, when it
/// leads the Raft group, does not propose that the lease expires. Durable before the answer is sent.
/// </summary>
/// <param name="Holder">Who was promised.</param>
/// <param name="Epoch">For which leadership.</param>
/// <param name="UntilMs">How long, CLOCK_BOOTTIME milliseconds of the node that promised.</param>
public sealed record FailsafePromise(NodeName Holder, Epoch Epoch, long UntilMs)
{
    /// <summary>
    /// The ttl that it was given for, in milliseconds: nobody relies on it for longer. 0 when that is not known, of a file that an older program left.
    /// </summary>
    public long TtlMs { get; init; }

    /// <summary>
    /// What it binds the next life of the agent to: never longer than its ttl from the start of that life. It was given before the start; more than that is a
    /// clock or a question that was not right. Of a promise that does not say its ttl it is the longest that could be asked for in this state.
    /// </summary>
    /// <param name="startedMs">When the agent started, CLOCK_BOOTTIME milliseconds.</param>
    /// <param name="state">The applied state.</param>
    public FailsafePromise Restored(long startedMs, ClusterState state)
    {
        long latest = startedMs + (TtlMs > 0 ? TtlMs : FailsafePromises.LongestMs(state));
        return UntilMs <= latest ? this : this with { UntilMs = latest };
    }

    /// <summary>Whether it still binds: time runs, and the log does not say that the holder stopped for good.</summary>
    public bool Binds(ClusterState state, long nowMs) =>
        nowMs < UntilMs && !(state.Vacancy is { IsReleased: true } vacancy && vacancy.FormerEpoch >= Epoch);

    /// <summary>Whether the lease must not be expired now, as far as this node has a say in it.</summary>
    public bool Covers(LeaderLease lease, long nowMs) => nowMs < UntilMs && lease.Epoch == Epoch;
}

/// <summary>The answer to a <see cref="FailsafeQuestion"/>.</summary>
/// <param name="Promise">The promise that a yes makes; null for a no.</param>
/// <param name="IsEnabled">Whether failsafe mode is on at all.</param>
/// <param name="Text">Patroni's word for yes, or one sentence why not.</param>
public sealed record FailsafeAnswer(FailsafePromise? Promise, bool IsEnabled, string Text);

/// <summary>What this node knows when it is asked.</summary>
/// <param name="Self">This node.</param>
/// <param name="State">The applied state, read after nothing of this node's own can be decided meanwhile.</param>
/// <param name="MayBeWritable">Whether anything of the own instance may commit.</param>
/// <param name="StoodIn">The vacancy in which this life of the agent proposed a stand last; it counts although the log may not have it yet.</param>
/// <param name="Promise">The promise given before, or null.</param>
public sealed record FailsafeListener(NodeName Self, ClusterState State, bool MayBeWritable, VacancyId? StoodIn, FailsafePromise? Promise);

/// <summary>Whether a node promises a primary without quorum not to stand (architecture, failsafe mode).</summary>
public static class FailsafePromises
{
    /// <summary>The body of a yes.</summary>
    public const string Accepted = "Accepted";

    /// <summary>
    /// The longest promise that may be asked for, in milliseconds: the ttl in force, which is that of the configuration or of the lease, whichever is longer
    /// while a changed one has not been renewed with. A longer question is refused rather than cut: who asks counts on what it asked for.
    /// </summary>
    public static long LongestMs(ClusterState state) => Math.Max(state.Settings.TtlMs, state.Lease?.TtlMs ?? 0);

    /// <summary>Answers.</summary>
    /// <param name="listener">What this node knows.</param>
    /// <param name="question">The question.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds, read at or after the receipt.</param>
    public static FailsafeAnswer Answer(FailsafeListener listener, FailsafeQuestion question, long nowMs)
    {
        if (!listener.State.Settings.FailsafeMode) return new(null, false, "failsafe_mode is not enabled");
        if (Refusal(listener, question) is { } reason) return new(null, true, reason);
        long until = nowMs + question.TtlMs;
        if (listener.Promise is not { } known) return new(new(question.Name, question.Epoch, until) { TtlMs = question.TtlMs }, true, Accepted);
        return new(new(question.Name, question.Epoch, Math.Max(until, known.UntilMs)) { TtlMs = Math.Max(question.TtlMs, known.TtlMs) }, true, Accepted);
    }

    /// <summary>
    /// The way out of failsafe mode: while an operator's failover is asked for nobody promises any more, so that it waits at most for the end of what was
    /// promised before. The primary that relied on promises is fenced before that end, hence there are no two of them.
    /// </summary>
    private static string? WhyEnding(ClusterState state) =>
        state.Handover is { Kind: HandoverKind.Failover, ScheduledAtUnixMs: null, Candidate: { } candidate }
            ? $"an operator requested a failover to {candidate}"
            : null;

    private static string? Refusal(FailsafeListener listener, FailsafeQuestion question)
    {
        ClusterState state = listener.State;
        if (question.TtlMs <= 0) return $"the requested failsafe period of {question.TtlMs} ms must be greater than 0";
        if (question.TtlMs > LongestMs(state)) return $"the requested failsafe period of {question.TtlMs} ms exceeds the current ttl of {LongestMs(state)} ms";
        if (WhyEnding(state) is { } asked) return asked;
        if (question.Name == listener.Self) return $"{listener.Self} cannot acknowledge its own failsafe request";
        if (listener.MayBeWritable) return "Running as a leader";
        if (Newest(listener) is var newest && newest > question.Epoch)
            return $"epoch {question.Epoch} of {question.Name} is outdated: {listener.Self} has seen epoch {newest}";
        if (state.Lease is { } lease && lease.Epoch == question.Epoch && lease.Holder != question.Name)
            return $"epoch {question.Epoch} belongs to {lease.Holder}";
        if (state.Vacancy is not { } vacancy) return null;
        if (vacancy.IsReleased && vacancy.FormerEpoch == question.Epoch) return $"{question.Name} has released the lease of epoch {question.Epoch}";
        return vacancy.Stands.ContainsKey(listener.Self) || listener.StoodIn == vacancy.Id
            ? $"{listener.Self} is a candidate in leader election {vacancy.Id}"
            : null;
    }

    private static Epoch Newest(FailsafeListener listener)
    {
        ClusterState state = listener.State;
        Epoch newest = state.Lease?.Epoch ?? state.Vacancy?.FormerEpoch ?? default;
        if (state.LatestPromotion is { } promotion && promotion.Epoch > newest) newest = promotion.Epoch;
        return listener.Promise is { } promise && promise.Epoch > newest ? promise.Epoch : newest;
    }
}
