using System.Collections.Immutable;
using FsCheck.Xunit;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Patroni.Raft.UnitTests.StateMachine;
using Xunit;

namespace Patroni.Raft.PropertyTests.StateMachine;

/// <summary>
/// A primary, two standbys that come and go, and a consumer of a logical slot that reads as far as the awaited standbys allow, also after the primary was cut
/// off from all others. Whoever is elected then has what the consumer has, if a standby streamed until then.
/// </summary>
public sealed class FeedStandbysProperties
{
    private const int TurnMs = 500;
    private static readonly NodeName Self = new("a");
    private static readonly string[] Names = ["b", "c"];

    [Property(MaxTest = 500, QuietOnSuccess = true)]
    public void No_consumer_gets_ahead_of_who_is_elected(int seed)
    {
        var random = new Random(seed);
        var (end, consumed, nowMs) = (10_000_000ul, 0ul, 1L);
        var at = Names.ToDictionary(static name => name, _ => (ulong)random.Next(1, 10_000_000));
        var connected = Names.ToDictionary(static name => name, _ => random.Next(2) == 0);
        (SlotWatch watch, ImmutableSortedSet<string> awaited) = (SlotWatch.None, SlotNames.None);
        ClusterState state = State();

        for (int turn = random.Next(1, 120); turn > 0; turn--)
        {
            end += (ulong)random.Next(random.Next(5) == 0 ? 5_000_000 : 10_000);
            foreach (string name in Names)
            {
                if (random.Next(12) == 0) connected[name] = !connected[name];
                if (connected[name]) at[name] = Math.Max(at[name], random.Next(3) == 0 ? at[name] + (ulong)random.NextInt64((long)(end - at[name]) + 1) : end);
            }
            state = Renewed(state, end);
            Take();
        }
        bool anybody = awaited.Any(name => connected[name]);
        foreach (string name in Names) connected[name] = false;
        for (long cutMs = nowMs; nowMs < cutMs + state.Settings.TtlMs - TurnMs;)
        {
            end += (ulong)random.Next(100_000);
            Take();
        }

        ulong winner = at.Values.Where(own => state.Lease!.KnownLsn.Value <= own + (ulong)state.Settings.MaximumLagOnFailover).DefaultIfEmpty(ulong.MaxValue)
            .Max();
        Assert.True(!anybody || consumed <= winner, $"the consumer has {consumed}, the next primary {winner}");

        void Take()
        {
            nowMs += TurnMs;
            ImmutableArray<ReplicationSlot> slots = [.. Names.Select(
                name => new ReplicationSlot(name, true, null, null, connected[name], new Lsn(at[name]), null, "reserved"))];
            watch = watch.Observe(slots, nowMs);
            awaited = FeedStandbys.Of(View(state, slots, end, nowMs).Observed, watch, awaited);
            consumed = Math.Max(consumed, awaited.Select(name => at[name]).Append(end).Min());
        }
    }

    private static ClusterState Renewed(ClusterState state, ulong end) =>
        state with { Leadership = (Led)state.Leadership with { Lease = state.Lease! with { KnownLsn = new(end) } } };

    private static ClusterState State()
    {
        var lease = new LeaderLease(Self, new(1, 1), 10_000, 1, default, true, false, new(10_000_000), [], []);
        return new()
        {
            FeatureLevel = FeatureLevels.SupportedFeatureLevel,
            SystemIdentifier = 1,
            Config = new("""{"postgresql":{"parameters":{"wal_level":"logical"}},"slots":{"feed":{"type":"logical","database":"shop","plugin":"pgoutput"}}}""",
                1),
            Leadership = new Led(lease, new(Self, new(1, 1), new(1), default, default, 1), false),
            Members = ImmutableSortedDictionary<NodeName, Member>.Empty.AddRange(Names.Append("a").Select(static name =>
                KeyValuePair.Create(new NodeName(name), new Member(new(name), MemberPresence.Alive, new(), 1)))),
        };
    }

    private static NodeView View(ClusterState state, ImmutableArray<ReplicationSlot> slots, ulong end, long nowMs) =>
        NodeViews.Of(state, Self, new PrimaryServer(new(1), new(end), new(1), new(900), []), nowMs: nowMs)
            .WithMayBeWritable(true)
            .WithReport(new() { ServerVersion = 170002 })
            .WithSlots(slots);
}
