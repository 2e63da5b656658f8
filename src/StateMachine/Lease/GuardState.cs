using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lease;

/// <summary>
/// What the guard of an instance knows, and when it must fence. The guard decides nothing else: it refuses orders to make the instance
/// writable that no lease permits, and it is due once a lease has ended that the instance may still be writable under.
/// <list type="bullet">
/// <item>Armed by declared intent, before a writable start or a promotion is carried out, never by an observed role.</item>
/// <item>Its own orders are undone only by a proof that nothing of the instance runs; an agent's declaration also by that agent.</item>
/// <item>Armed without a lease of that epoch is due at once.</item>
/// <item>A fence that has begun is carried to its end, a proof that nothing is left, and nothing is started before. A start as a standby begins with
/// the same proof, which undoes the former launch's arm. So no fence that was decided for one launch can strike the next.</item>
/// </list>
/// </summary>
public sealed record GuardState
{
    /// <summary>Knows nothing: nothing may become writable, and nothing is fenced.</summary>
    public static GuardState Empty { get; } = new();

    /// <summary>Why nothing is started or promoted while <see cref="Fencing"/>: the only refusal that passes by itself.</summary>
    public const string UnderFence = "the guard is still killing the previous PostgreSQL processes";

    /// <summary>The highest epoch that was ever ordered or declared under; older orders are refused.</summary>
    public Epoch Highest { get; private init; }
    /// <summary>The lease that the agent told of last, or that was found in the lease file since.</summary>
    public HeldLease? Lease { get; private init; }
    /// <summary>The epoch of the last writable start or promotion that this guard carried out since nothing was left the last time.</summary>
    public Epoch? Ordered { get; private init; }
    /// <summary>The epoch under which the agent says that the instance may be writable (it found it running).</summary>
    public Epoch? Declared { get; private init; }
    /// <summary>Orders being carried out at this moment.</summary>
    public int UnderWay { get; private init; }
    /// <summary>Orders begun so far: a proof that nothing runs counts only while none was begun since.</summary>
    public long Orders { get; private init; }

    /// <summary>Whether a fence is under way: nothing is started or promoted until it has ended.</summary>
    public bool Fencing { get; private init; }

    /// <summary>The leadership under which the agent says that the addresses which follow the primary are here; null when they are not.</summary>
    public Epoch? Addressed { get; private init; }

    /// <summary>
    /// Until when those addresses may be up, CLOCK_BOOTTIME milliseconds: 0 for not at all, <see cref="long.MaxValue"/> under a lease without end.
    /// </summary>
    public long AddressesEndMs => Fencing || Addressed is not { } under || Lease is not { } lease || lease.Epoch != under ? 0
        : lease.Unbounded ? long.MaxValue
        : lease.FenceStartMs - AddressRules.LeadMs;

    /// <summary>Whether the present agent has ordered a writable start or a promotion. Until then, <see cref="Highest"/> may be of a deleted cluster.</summary>
    private bool HasAgentOrdered { get; init; }

    private bool IsIdle => !IsArmed && !Fencing && UnderWay == 0 && Addressed is null;

    /// <summary>Whether the instance may be writable.</summary>
    public bool IsArmed => Ordered is not null || Declared is not null;

    /// <summary>The epoch under which it may be writable.</summary>
    public Epoch ArmedUnder => Ordered is { } ordered && (Declared is not { } declared || declared < ordered) ? ordered : Declared ?? Epoch.None;

    /// <summary>When fencing must start, CLOCK_BOOTTIME milliseconds; null for never, 0 for at once.</summary>
    public long? FenceDueMs => Fencing ? 0
        : !IsArmed ? null
        : Lease is not { } lease || lease.Epoch != ArmedUnder ? 0
        : lease.Unbounded ? null
        : lease.FenceStartMs;

    /// <summary>Takes what the agent says: the lease in force, and whether the instance may be writable under it.</summary>
    /// <returns>The new state, or the reason why the agent is not believed.</returns>
    public (GuardState State, string? Refusal) Tell(HeldLease? lease, bool mayBeWritable)
    {
        // A new agent may have found the guard armed, or may have inherited a lease, in the directory of a deleted cluster.
        Epoch highest = IsIdle && !HasAgentOrdered ? Epoch.None : Highest;
        if (lease is not null && lease.Epoch < highest) return (this, $"epoch {lease.Epoch} is older than {Highest}, which was seen");
        if (mayBeWritable && lease is null) return (this, "nothing may be writable without a lease");
        GuardState next = this with { Highest = highest, Lease = lease, Declared = mayBeWritable ? lease!.Epoch : null };
        return (mayBeWritable ? next with { Highest = lease!.Epoch } : next, null);
    }

    /// <summary>Takes the agent's word for where the addresses that follow the primary belong.</summary>
    /// <param name="under">The leadership under which they are here; null when they are not.</param>
    /// <returns>The new state, or the reason why they are not taken.</returns>
    public (GuardState State, string? Refusal) Address(Epoch? under)
    {
        if (under is { } epoch && epoch < Highest) return (this, $"epoch {epoch} is older than {Highest}, which was seen");
        return under is not null && Lease?.Epoch != under ? (this, $"no lease of epoch {under} is known") : (this with { Addressed = under }, null);
    }

    /// <summary>Begins an order that makes the instance writable; from here on the guard is armed.</summary>
    /// <returns>The new state, or the reason why the order must not be carried out.</returns>
    public (GuardState State, string? Refusal) Begin(Epoch epoch, long nowMs)
    {
        if (Fencing) return (this, UnderFence);
        if (epoch < Highest) return (this, $"epoch {epoch} is older than {Highest}, which was seen");
        if (Lease is not { } lease || lease.Epoch != epoch) return (this, $"no lease of epoch {epoch} is known");
        if (!lease.Permits(nowMs)) return (this, $"the lease of epoch {epoch} is over");
        return (this with { Highest = epoch, HasAgentOrdered = true, Ordered = epoch, UnderWay = UnderWay + 1, Orders = Orders + 1 }, null);
    }

    /// <summary>Begins a start as a standby, in the same step in which the proof that nothing is left undoes the arm of the former launch.</summary>
    /// <param name="ordersBefore"><see cref="Orders"/> before the proof was made.</param>
    /// <returns>The new state, or the reason why nothing may be started at this moment.</returns>
    public (GuardState State, string? Refusal) BeginStandby(long ordersBefore)
    {
        if (Fencing) return (this, UnderFence);
        if (UnderWay > 0 || Orders != ordersBefore) return (this, "the guard is still starting or promoting PostgreSQL");
        return (this with { Ordered = null, Declared = null, UnderWay = 1, Orders = Orders + 1 }, null);
    }

    /// <summary>Begins a fence, when one is due.</summary>
    /// <returns>The new state, or the reason why there is nothing to fence.</returns>
    public (GuardState State, string? Refusal) BeginFence(long nowMs) =>
        FenceDueMs <= nowMs ? (this with { Fencing = true, Addressed = null }, null) : (this, "no fence is due");

    /// <summary>
    /// A fence has ended with the proof that no process of the instance is left; until then it is due again and again, whatever is told meanwhile.
    /// </summary>
    /// <param name="ordersBefore"><see cref="Orders"/> before the proof was made.</param>
    public GuardState EndFence(long ordersBefore) => Emptied(ordersBefore) with { Fencing = false };

    /// <summary>An order was carried out, or failed.</summary>
    public GuardState End() => this with { UnderWay = UnderWay - 1 };

    /// <summary>It was proven that no process of the instance is left.</summary>
    /// <param name="ordersBefore"><see cref="Orders"/> before the proof was made.</param>
    public GuardState Emptied(long ordersBefore) =>
        UnderWay == 0 && Orders == ordersBefore ? this with { Ordered = null, Declared = null } : this;

    /// <summary>
    /// Takes a lease from the lease file when it lasts longer than the one known: the message of a renewal may be lost or late. What shortens a
    /// lease is told to the guard before it can be in force.
    /// </summary>
    public GuardState Prolong(HeldLease? file) =>
        file is not null && Lease is { Unbounded: false } lease && file.Epoch == lease.Epoch && (file.Unbounded || file.DeadlineMs > lease.DeadlineMs)
            ? this with { Lease = file }
            : this;

    /// <summary>
    /// The same when time has passed since the file was read: a lease that was told in between may be shorter than what was read, and counts. Whatever else
    /// has changed (an order that began or ended) takes no renewal away.
    /// </summary>
    /// <param name="file">What was read.</param>
    /// <param name="knownAtRead">The lease that was known before the file was read.</param>
    public GuardState Prolong(HeldLease? file, HeldLease? knownAtRead) => Lease == knownAtRead ? Prolong(file) : this;

    /// <summary>A new agent speaks. When nothing is armed or under way, epochs of a group that no longer exists must not bar those of a new one.</summary>
    public GuardState NewAgent() => IsIdle ? Empty with { Orders = Orders } : this with { HasAgentOrdered = false };
}
