using System.Collections.Immutable;
using System.Numerics;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.PropertyTests.Synchronous;

/// <summary>
/// A primary and up to four standbys, as dumb as possible: every set of standbys that could acknowledge a commit by PostgreSQL's rules, every election that
/// the log allows. Sets of standbys are bits. What was acknowledged last is the only commit that counts, because who has it has all before it.
/// </summary>
/// <param name="standbys">How many standbys there are.</param>
/// <param name="count"><c>synchronous_node_count</c></param>
/// <param name="isQuorum">Whether any of them do, rather than named ones.</param>
/// <param name="isStrict"><c>synchronous_mode_strict</c></param>
/// <param name="mostValues">How many values of the names PostgreSQL's processes may have while a change is under way, or after changes of which nobody knows
/// how they ended; 3 at most.</param>
internal sealed class PlanModel(int standbys, int count, bool isQuorum, bool isStrict, int mostValues)
{
    private const int MostValues = 3;

    /// <summary>
    /// A value of the names: the standbys, and how many of them. One that waits for the placeholder has none of them and the count 1; 127 stands for no value.
    /// </summary>
    private readonly record struct Config(int Bits)
    {
        public const int Nothing = 127;
        public Config(int names, int count) : this(names | (count << 4)) { }
        public int Names => Bits & 15;
        public int Count => Bits >> 4;
        public bool IsBlocked => Bits == 16;
        public bool AsksAll => Count == BitOperations.PopCount((uint)Names);
    }

    /// <summary>
    /// The set in the log, the values that PostgreSQL may have, whether there is proven to be one; who has the last acknowledged commit, who has the position
    /// of the proof, and which of the two is later.
    /// </summary>
    private readonly record struct State(int Members, int Quorum, int Values, bool IsProven, int HasCommit, int HasPosition, bool IsCommitLater)
    {
        public ulong Packed =>
            (uint)(Members | (Quorum << 4) | (HasCommit << 7) | (HasPosition << 11) | (IsProven ? 1 << 15 : 0) | (IsCommitLater
                ? 1 << 16
                : 0)) | ((ulong)(uint)Values << 20);
        public static State Of(ulong p) =>
            new((int)p & 15, (int)(p >> 4) & 7, (int)(p >> 20), (p >> 15 & 1) == 1, (int)(p >> 7) & 15, (int)(p >> 11) & 15, (p >> 16 & 1) == 1);
    }

    private readonly record struct Move(int Kind, int Set, int Number);

    private const int Done = 0, Logs = 1, Names = 2, Waits = 3;
    private readonly int all = (1 << standbys) - 1;
    private readonly Dictionary<(int, int, int, int, bool, int), Move> steps = [];
    private readonly Dictionary<ulong, Move[]> moves = [];
    private readonly Dictionary<int, int[]> acknowledging = [];
    private readonly HashSet<ulong> seen = [];
    private readonly Stack<ulong> open = [];

    public int States => seen.Count;

    /// <summary>Tries everything from an asynchronous cluster on; returns the first state in which an election loses a commit, or null.</summary>
    public string? Explore()
    {
        Add(new(0, 0, One(default), true, all, all, false));
        while (open.TryPop(out ulong packed))
        {
            State state = State.Of(packed);
            // Candidates with as many others of the set as an election needs, none of which has the commit.
            if (BitOperations.PopCount((uint)(state.Members & ~state.HasCommit)) > state.Quorum) return Describe(state);
            Acknowledge(state);
            for (int node = 1; node <= all; node <<= 1)
            {
                Add(state with { HasCommit = state.HasCommit | node, HasPosition = state.HasPosition | node });
                // It has the earlier of the two only.
                Add(state.IsCommitLater ? state with { HasPosition = state.HasPosition | node } : state with { HasCommit = state.HasCommit | node });
            }
            foreach (Move move in MovesOf(state)) Make(state, move);
            // A standby wins an election, and begins with names that nobody answers to. In the set the former primary takes its place, and has everything too.
            if (isQuorum || isStrict) Add(state with { Values = One(new(0, 1)), IsProven = true, HasPosition = 0, IsCommitLater = false });
            // Another life of the agent does not know what an earlier one had proven.
            Add(state with { IsProven = false });
        }
        return null;
    }

    /// <summary>From where the plan does not come to its end although nothing fails any more; null when it always does.</summary>
    public string? FindEndless()
    {
        foreach (State start in seen.Select(static packed => State.Of(packed) with { HasCommit = 0, IsCommitLater = false }).Distinct())
        {
            foreach (int wanted in Wishes())
            {
                State now = start;
                int left = 12;
                for (; left > 0; left--)
                {
                    Move move = Next(now, Value(now.Values, 0), wanted);
                    if (move.Kind == Done || (move.Kind == Waits && (wanted == 0 || (now.HasPosition & wanted) == wanted))) break;
                    now = move.Kind switch
                    {
                        Logs => now with { Members = move.Set, Quorum = move.Number },
                        Names => now with { Values = One(new(move.Set, move.Number)), IsProven = true, HasPosition = 0 },
                        _ => now with { HasPosition = all },
                    };
                }
                if (left == 0) return $"{Describe(start)}, wanted {wanted}";
            }
        }
        return null;
    }

    private IEnumerable<int> Wishes() => Enumerable.Range(0, all + 1).Where(wanted => isQuorum || BitOperations.PopCount((uint)wanted) <= count);

    private void Add(State state)
    {
        ulong packed = state.Packed;
        if (seen.Add(packed)) open.Push(packed);
    }

    private static int One(Config value) => value.Bits | (Config.Nothing << 7) | (Config.Nothing << 14);

    private static Config Value(int values, int at) => new((values >> (7 * at)) & 127);

    private static Config[] Each(int values) =>
        [.. Enumerable.Range(0, MostValues).Select(at => Value(values, at)).Where(static value => value.Bits != Config.Nothing)];

    private static string Describe(State state) =>
        $"{state}, {string.Join(" or ", Each(state.Values).Select(static value => $"{value.Count} of {Convert.ToString(value.Names, 2)}"))}";

    private Move[] MovesOf(State state)
    {
        ulong key = state.Packed & ~((15UL << 7) | (1UL << 16));
        if (moves.TryGetValue(key, out Move[]? known)) return known;
        return moves[key] = [.. Wishes().SelectMany(wanted => Each(state.Values).Select(shown => Next(state, shown, wanted)))
            .Where(static move => move.Kind is Logs or Names).Distinct()];
    }

    private void Make(State state, Move move)
    {
        if (move.Kind == Logs)
        {
            Add(state with { Members = move.Set, Quorum = move.Number });
            return;
        }
        var next = new Config(move.Set, move.Number);
        int[] may = [.. Each(state.Values).Append(next).Select(static value => value.Bits).Distinct().Order()];
        if (may.Length <= mostValues)
        {
            int values = 0;
            for (int i = 0; i < MostValues; i++) values |= (i < may.Length ? may[i] : Config.Nothing) << (7 * i);
            Add(state with { Values = values, IsProven = false });
        }
        // Proven: no process has another value, and the position is beyond everything acknowledged until then.
        Add(state with { Values = One(next), IsProven = true, HasPosition = 0, IsCommitLater = false });
    }

    /// <summary>Every commit that PostgreSQL may acknowledge next, and who has it then at least.</summary>
    private void Acknowledge(State state)
    {
        if (!acknowledging.TryGetValue(state.Values, out int[]? all)) acknowledging[state.Values] = all = Acknowledging(Each(state.Values));
        foreach (int holders in all)
        {
            // Later than the position, so that who has it has that too; or a commit that had waited since before the position was taken.
            Add(state with { HasCommit = holders, HasPosition = state.HasPosition | holders, IsCommitLater = true });
            if (!state.IsCommitLater) Add(state with { HasCommit = holders | state.HasPosition });
        }
    }

    private int[] Acknowledging(Config[] values)
    {
        // The flag that commits must wait at all is set last, and taken away first.
        if (values.Any(static value => value.Count == 0)) return [0];
        HashSet<int> result = [];
        // Every way in which the WAL senders may have the values, and every set of standbys that is connected.
        var view = new Config[standbys];
        for (int way = 0; way < Math.Pow(values.Length, standbys); way++)
        {
            for (int i = 0, rest = way; i < standbys; i++, rest /= values.Length) view[i] = values[rest % values.Length];
            for (int connected = 1; connected <= all; connected++)
                for (int sender = 0; sender < standbys; sender++)
                    if ((connected >> sender & 1) == 1) Release(view, connected, sender, result);
        }
        return [.. result];
    }

    /// <summary>syncrep.c, SyncRepReleaseWaiters of one WAL sender: its own count, and the priority that each WAL sender has noted for itself.</summary>
    private void Release(Config[] view, int connected, int sender, HashSet<int> result)
    {
        int Priority(int node) =>
            (view[node].Names >> node & 1) == 0 ? 0 : view[node].AsksAll ? BitOperations.PopCount((uint)(view[node].Names & ((2 << node) - 1))) : 1;
        if (Priority(sender) == 0) return;
        Config mine = view[sender];
        int candidates = 0;
        for (int node = 0; node < standbys; node++)
            if ((connected >> node & 1) == 1 && Priority(node) > 0) candidates |= 1 << node;
        for (int chosen = 1; chosen <= all; chosen++)
        {
            if (BitOperations.PopCount((uint)chosen) != mine.Count || (chosen & ~candidates) != 0) continue;
            // By priority, equal ones in any order; a WAL sender that is not among them releases nothing.
            if (mine.AsksAll && ((chosen >> sender & 1) == 0 || !IsByPriority(chosen, candidates & ~chosen, Priority))) continue;
            result.Add(chosen);
        }
    }

    private bool IsByPriority(int chosen, int others, Func<int, int> priority)
    {
        for (int one = 0; one < standbys; one++)
            for (int other = 0; other < standbys; other++)
                if ((chosen >> one & 1) == 1 && (others >> other & 1) == 1 && priority(other) < priority(one)) return false;
        return true;
    }

    private Move Next(State state, Config shown, int wanted)
    {
        var key = (state.Members, state.Quorum, shown.Bits, wanted, state.IsProven, state.IsProven ? state.HasPosition & wanted : 0);
        if (steps.TryGetValue(key, out Move known)) return known;
        SyncStep? step = SyncPlan.Next(new()
        {
            Members = Standbys(state.Members),
            Quorum = state.Quorum,
            Names = shown.IsBlocked ? SyncNames.Blocked : new([.. Standbys(shown.Names).Select(static member => member.Node)], shown.Count),
            IsProven = state.IsProven,
            Witnessed = Standbys(all),
            Passed = Standbys(state.HasPosition),
            Wanted = Standbys(wanted),
            Count = count,
            IsStrict = isStrict,
        });
        return steps[key] = step switch
        {
            null => new(Done, 0, 0),
            ChangeMembers change => new(Logs, Bits(change.Standbys.Select(static member => member.Node)), change.Quorum),
            ChangeNames { Names.IsBlocked: true } => new(Names, 0, 1),
            ChangeNames change => new(Names, Bits(change.Names.Standbys), change.Names.Count),
            _ => new(Waits, 0, 0),
        };
    }

    private ImmutableArray<SyncMember> Standbys(int bits) =>
        [.. Enumerable.Range(0, standbys).Where(node => (bits >> node & 1) == 1).Select(static node => new SyncMember(new($"n{node}"), new(1)))];

    private static int Bits(IEnumerable<NodeName> names) => names.Sum(static name => 1 << (name.Value[1] - '0'));
}
