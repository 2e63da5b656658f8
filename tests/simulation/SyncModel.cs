using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// For whom one instance lets commits wait. The value stands in a file; the postmaster reads it, then every WAL sender by itself, and the checkpointer last,
/// which alone knows whether commits wait at all. Any of them may be late.
/// </summary>
internal sealed class SyncModel(World world)
{
    /// <summary>Values that WAL senders still have although the postmaster has a newer one, and the checkpointer's flag while it is late.</summary>
    private readonly Dictionary<NodeName, (SyncNames Names, long Until)> late = [];
    private (bool CommitsWait, long Until)? lateFlag;
    private SyncNames? file;

    /// <summary>What a new session sees.</summary>
    public SyncNames Names { get; private set; } = SyncNames.None;

    public bool IsManaged => file is not null;

    /// <summary>Whether every process has what a new session sees.</summary>
    public bool IsTaken => lateFlag is null && late.Count == 0;

    public void Write(SyncNames? names) => file = names;

    /// <summary>The file comes with the data directory.</summary>
    public void CopyFrom(SyncModel other) => file = other.file;

    /// <summary>A server that starts has it in all its processes.</summary>
    public void Start()
    {
        late.Clear();
        lateFlag = null;
        Names = file ?? SyncNames.None;
    }

    public void Reload()
    {
        SyncNames next = file ?? SyncNames.None;
        if (next == Names) return;
        foreach (SimNode node in world.Nodes)
            if (!late.ContainsKey(node.Name) && world.Rng.Chance(0.5)) late[node.Name] = (Names, world.Now + world.Rng.Between(1, 400));
        lateFlag ??= (Names.Count > 0, world.Now + (world.Rng.Chance(0.3) ? world.Rng.Between(1, 3000) : 1));
        Names = next;
    }

    public void Tick()
    {
        foreach ((NodeName name, (_, long until)) in late.ToArray())
            if (world.Now >= until) late.Remove(name);
        if (lateFlag is { } flag && world.Now >= flag.Until) lateFlag = null;
    }

    private SyncNames Of(NodeName standby) => late.TryGetValue(standby, out (SyncNames Names, long Until) old) ? old.Names : Names;

    /// <summary>Up to how many records commits are acknowledged, as syncrep.c does it; <see cref="long.MaxValue"/> when they do not wait.</summary>
    /// <param name="confirmed">What each connected standby has flushed.</param>
    public long Released(IReadOnlyList<(NodeName Standby, long Length)> confirmed)
    {
        if (!(lateFlag?.CommitsWait ?? Names.Count > 0)) return long.MaxValue;
        long released = 0;
        List<(NodeName Standby, long Length, int Priority)> candidates = [.. confirmed.Select(one => (one.Standby, one.Length, Priority(one.Standby)))
            .Where(static one => one.Item3 > 0)];
        candidates.Sort(static (left, right) => left.Priority.CompareTo(right.Priority));
        foreach ((NodeName sender, _, _) in candidates)
        {
            SyncNames mine = Of(sender);
            if (candidates.Count < mine.Count) continue;
            bool byPriority = mine.Count == mine.Standbys.Length;
            if (byPriority && !candidates.Take(mine.Count).Any(one => one.Standby == sender)) continue;
            released = Math.Max(released,
                byPriority
                    ? candidates.Take(mine.Count).Min(static one => one.Length)
                    : candidates.Select(static one => one.Length).OrderDescending().ElementAt(mine.Count - 1));
        }
        return released;
    }

    private int Priority(NodeName standby)
    {
        SyncNames own = Of(standby);
        int at = own.Standbys.IndexOf(standby);
        return at < 0 ? 0 : own.Count == own.Standbys.Length ? at + 1 : 1;
    }
}
