using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>What came of the last attempts, as far as they say the same without a gap.</summary>
/// <param name="Node">To whom; the default name before the first.</param>
/// <param name="Kind">What came of all of them.</param>
/// <param name="SinceMs">When the first of them began, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="LastMs">When the last of them ended.</param>
/// <param name="Count">How many there were.</param>
public sealed record PrimaryContact(NodeName Node, ContactKind Kind, long SinceMs, long LastMs, int Count)
{
    /// <summary>Nobody was asked yet.</summary>
    public static PrimaryContact None { get; } = new(default, ContactKind.Accepted, 0, 0, 0);

    /// <summary>When the next attempt was ordered last, CLOCK_BOOTTIME milliseconds.</summary>
    public long AskedMs { get; init; }

    /// <summary>Between two attempts further apart nothing is known: this very machine may have stood still.</summary>
    private const long LongestGapMs = 1_000;

    /// <summary>Takes note of attempts.</summary>
    public PrimaryContact Observe(ImmutableArray<Contact> attempts)
    {
        PrimaryContact next = this;
        foreach (Contact one in attempts)
        {
            bool goesOn = next.Count > 0 && next.Node == one.Node && next.Kind == one.Kind && one.BeganMs - next.LastMs <= LongestGapMs;
            next = goesOn
                ? next with { LastMs = one.EndedMs, Count = next.Count + 1 }
                : new(one.Node, one.Kind, one.BeganMs, one.EndedMs, 1) { AskedMs = AskedMs };
        }
        return next;
    }
}
