using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>The WAL archive, the speed of the tools, and the checks of both. The archive never overwrites a file.</summary>
internal sealed class ArchiveModel(World world)
{
    public const int SegmentBytes = 1 << 14;
    private readonly Dictionary<SegmentRange, Branch> files = [];

    public bool IsOn => world.Options.Plot is Plot.Archives or Plot.Slowness;
    public int LongestArchiveMs { get; set; } = 50;
    public int LongestRestoreMs { get; set; } = 50;
    /// <summary>How long a checkpoint writes steadily, and how long a hook waits silently.</summary>
    public (int CheckpointMs, int HookMs) Tools { get; set; }
    /// <summary>Whether nothing but slowness and planned changes has happened since the cluster was formed.</summary>
    public bool IsCalm { get; set; }
    /// <summary>WAL that the archive had when the primary was lost, and that every later primary must have.</summary>
    public Wal? Owed { get; set; }

    public static long SegmentOf(long record) => SegmentRange.SegmentOf(Wal.LsnOf(record), SegmentBytes);

    public static long StartOf(long segment) => Wal.LengthAt(new((ulong)segment * SegmentBytes));

    /// <summary>The complete files that a recovery of this WAL reads, with the branches that wrote them.</summary>
    public static IEnumerable<(SegmentRange File, Branch Branch)> FilesOf(Wal wal)
    {
        long end = SegmentOf(wal.Length);
        for (Branch? branch = wal.Branch; branch is not null; end = SegmentOf(branch.Fork), branch = branch.Parent)
        {
            if (branch.Parent is { } parent && parent.Timeline != branch.Timeline) yield return (SegmentRange.Of(branch.Timeline, 0), branch);
            for (long segment = SegmentOf(branch.Fork); segment < end; segment++) yield return (SegmentRange.Of(branch.Timeline, segment), branch);
        }
    }

    public int CallMs(int longest) => world.Rng.Between(longest / 2, longest);

    public Branch? Get(SegmentRange file) => files.GetValueOrDefault(file);

    public void Put(SegmentRange file, Branch branch) => files.TryAdd(file, branch);

    public void Disturbed(string what)
    {
        if (IsCalm) throw new InvariantViolation("slow", $"slowness alone caused this: {what}");
    }

    public void CheckPromoted(SimHost host)
    {
        if (Owed?.IsPrefixOf(host.Pg.Wal) == false) throw new InvariantViolation("skip", $"{host.Name} was promoted without the archived WAL up to {Owed}");
    }

    /// <summary>Why a restore from the first backup would not reach the primary's current segment; null if it would.</summary>
    public string? WhyIncomplete()
    {
        if (!IsOn || world.Nodes.Find(static node => node.Pg.State == Processes.Primary) is not { } primary) return null;
        if (FilesOf(primary.Pg.Wal).FirstOrDefault(needed => Get(needed.File) != needed.Branch).File is { } missing) return $"the archive lacks {missing}";
        return world.Log.State.Archive is { } state && !(state.Gaps() + state.Backlog()).IsEmpty
            ? $"the archive is complete, but the cluster still lists {state.Gaps() + state.Backlog()}"
            : null;
    }
}
