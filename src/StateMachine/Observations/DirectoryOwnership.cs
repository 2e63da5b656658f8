using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>One sign of life of a data directory's user, as it stands in the directory.</summary>
/// <param name="BootId">This boot of the user's machine. What runs on one kernel excludes itself by locks, and is one user here.</param>
/// <param name="MachineId">The machine, for people; copies of one image share it.</param>
/// <param name="Host">Its host name, for people.</param>
/// <param name="Node">The node whose agent it is.</param>
/// <param name="Beat">Another value at every sign.</param>
/// <param name="Released">Whether the user has ended with PostgreSQL stopped.</param>
public sealed record OwnerBeat(string BootId, string MachineId, string Host, NodeName Node, ulong Beat, bool Released)
{
    /// <summary>Who it is, for sentences.</summary>
    public string Who => $"node {Node} on host {Host} (machine {(MachineId.Length > 0 ? MachineId : "without id")}, boot {BootId})";
}

/// <summary>Whose a data directory is.</summary>
public enum DirectoryOwner
{
    /// <summary>Not looked at yet: nothing may be done with it.</summary>
    Unknown,
    /// <summary>This host's: its agent shows signs of life in it.</summary>
    Own,
    /// <summary>Another host's sign stands in it; whether that host lives shows in the next seconds. Nothing is begun and no sign written until then.</summary>
    Watched,
    /// <summary>Another host uses it: that host's sign moved.</summary>
    Foreign,
}

/// <summary>
/// Whether this host may use a data directory that another host may have mounted too. Every user writes a changing sign into it; a sign of another boot is
/// watched, and as long as it moves the directory is not touched. One that stands still is of a host that died, or of a copied directory, and is taken over.
/// <para>
/// Two never fight: a user looks before it writes, and writes nothing more once the other's sign stands there. The file has one content, so of two users one
/// sees itself. That one goes on; the other sees a sign that moves, and stops PostgreSQL, because two of them on the same files destroy what both should keep.
/// A foreign sign that never moves stops nothing that runs.
/// </para>
/// </summary>
public sealed record DirectoryOwnership
{
    /// <summary>How long another host's sign must stand still: five of the pauses between two signs.</summary>
    public const long StandstillMs = 5_000;
    /// <summary>The pause between two signs.</summary>
    public const int BeatIntervalMs = 1_000;
    /// <summary>The pause between two looks at another host's sign.</summary>
    public const int WatchIntervalMs = 250;

    /// <summary>Nothing was looked at.</summary>
    public static DirectoryOwnership Unknown { get; } = new();

    /// <summary>Whose it is.</summary>
    public DirectoryOwner Owner { get; private init; }
    /// <summary>The other host's last sign; null when there is none.</summary>
    public OwnerBeat? Other { get; private init; }
    /// <summary>When that was seen first, CLOCK_BOOTTIME milliseconds.</summary>
    public long MovedMs { get; private init; }
    /// <summary>Whose sign stood still, or was released, until this host took the directory; null when nobody's.</summary>
    public OwnerBeat? TakenFrom { get; private init; }
    /// <summary>Whether this host used the directory before the other's sign was found in it.</summary>
    public bool WasOwn { get; private init; }

    /// <summary>
    /// Which other agent on this machine has the directory, in a sentence; null when none has. Locks tell it at once, and nothing that it runs is touched.
    /// </summary>
    public string? Neighbour { get; init; }

    /// <summary>Whether this host may write its sign, and begin something with the directory.</summary>
    public bool IsOwn => Owner == DirectoryOwner.Own && Neighbour is null;

    /// <summary>Whether the owner will be known within <see cref="StandstillMs"/>, as after every power loss.</summary>
    public bool IsPending => Owner == DirectoryOwner.Watched && Neighbour is null;

    /// <summary>Why nothing may be begun with the directory; null when it may.</summary>
    public string? Problem => Neighbour ?? Owner switch
    {
        DirectoryOwner.Own => null,
        DirectoryOwner.Unknown => "the agent has not yet checked whether another host uses the data directory",
        DirectoryOwner.Watched =>
            $"the data directory was last used by {Other!.Who}; waiting until that node has written no heartbeat for {StandstillMs / 1000} s",
        _ => Taken,
    };

    /// <summary>Why what runs on the directory must stop; null when it may go on.</summary>
    public string? Taken => Owner != DirectoryOwner.Foreign ? null
        : WasOwn ? $"the data directory was taken over by {Other!.Who} while this host wrote no heartbeat; two servers would corrupt the data, so give every node its own data directory"
        : $"the data directory is in use by {Other!.Who}; give every node its own data directory";

    /// <summary>Takes note of a look.</summary>
    /// <param name="bootId">This boot of this machine.</param>
    /// <param name="found">The sign in the directory; null when there is none, or none that can be read.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public DirectoryOwnership Observe(string bootId, OwnerBeat? found, long nowMs)
    {
        if (found is not null && found.BootId == bootId) return Own(null);
        switch (Owner)
        {
            case DirectoryOwner.Unknown or DirectoryOwner.Own:
                // The former owner's last heartbeat stays in the file until this host has written its first one.
                if (found is null || found == TakenFrom) return Own(TakenFrom);
                if (found.Released) return Own(found);
                return new() { Owner = DirectoryOwner.Watched, Other = found, MovedMs = nowMs, WasOwn = IsOwn, Neighbour = Neighbour };
            default:
                if (found is { Released: true }) return Own(found);
                if (found is not null && (found.BootId != Other!.BootId || found.Beat != Other.Beat))
                    return this with { Owner = DirectoryOwner.Foreign, Other = found, MovedMs = nowMs };
                // One that vanished stands still too: pg_rewind, which the other host may have begun, removes it for a moment.
                return nowMs - MovedMs < StandstillMs ? this : Own(Other);
        }
    }

    private DirectoryOwnership Own(OwnerBeat? from) =>
        this is { Owner: DirectoryOwner.Own } && TakenFrom == from ? this : new() { Owner = DirectoryOwner.Own, TakenFrom = from, Neighbour = Neighbour };
}
