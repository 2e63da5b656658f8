using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// The cluster's data as of an earlier time: restored from a backup beside the data directory of the primary, promoted for itself, and stopped cleanly.
/// </summary>
/// <param name="SystemIdentifier">Database system identifier.</param>
/// <param name="Timeline">The timeline that the promotion began.</param>
/// <param name="History">The history of that timeline, oldest first.</param>
public sealed record RestoredData(ulong SystemIdentifier, TimelineId Timeline, ImmutableArray<TimelineFork> History);

/// <summary>A file system that gets a part of the restored data.</summary>
/// <param name="Place">A directory in it.</param>
/// <param name="FreeBytes">Its free space.</param>
/// <param name="DataBytes">Size of what the cluster has there now.</param>
public sealed record RestoreDisk(string Place, long FreeBytes, long DataBytes);

/// <summary>What there is where a cluster's data are to be restored beside those that are in use.</summary>
/// <param name="Disks">The file systems of the data directory and of the tablespaces.</param>
/// <param name="Tablespaces">Locations of tablespaces.</param>
/// <param name="Obstacle">Why directories cannot change places there in one step; null when they can.</param>
public sealed record RestoreSite(ImmutableArray<RestoreDisk> Disks, ImmutableArray<string> Tablespaces, string? Obstacle)
{
    /// <summary>Version of the server, as its parameter <c>server_version_num</c> has it.</summary>
    public int ServerVersion { get; init; }
}

/// <summary>
/// Whether data of an earlier time may be restored, and take the place of the cluster's. To the cluster that is a promotion like any other: the restored data
/// begin a timeline that leaves the recorded one where they end, so nobody who has more can be elected from then on, and the other members are mended as after
/// every failover.
/// </summary>
public static class RestoreRules
{
    /// <summary>Space that is left to the PostgreSQL that runs, whatever is restored beside it.</summary>
    public const long ReservedBytes = 512L * 1024 * 1024;

    /// <summary>Why nothing is restored there, or null.</summary>
    /// <param name="site">The place.</param>
    /// <param name="method">The section below <c>bootstrap</c> whose command restores.</param>
    /// <param name="mapsTablespaces">Whether that command puts tablespaces where it is told.</param>
    public static string? WhyNotBegun(RestoreSite site, string method, bool mapsTablespaces)
    {
        if (!site.Tablespaces.IsEmpty)
        {
            // Some tools write into the places that tablespaces had at the time of the backup, whatever is there now.
            if (!mapsTablespaces)
                return $"there are tablespaces in {string.Join(", ", site.Tablespaces)}, and nothing says that the command of bootstrap.{method} restores them "
                    + $"beside those: let it take --tablespaces, and set map_tablespaces there, as docs/backup.md has it";
            // Before 12.9 and 13.5 a recovery that comes to the creation of a tablespace empties the place that the WAL names.
            if (site.ServerVersion is < 12_00_09 or (>= 13_00_00 and < 13_00_05))
                return $"PostgreSQL {site.ServerVersion / 10_000}.{site.ServerVersion % 10_000} could empty tablespaces that are in use while it recovers "
                    + $"others: upgrade it to {(site.ServerVersion < 13_00_00 ? "12.9" : "13.5")} or newer first";
        }
        if (site.Obstacle is { } obstacle)
            return $"restored data could not take the place of those in use in one step, because {obstacle}: change that, or restore into a new cluster, see "
                + $"\"A new cluster from a backup\" in docs/backup.md";
        return site.Disks.FirstOrDefault(static disk => disk.FreeBytes < disk.DataBytes + ReservedBytes) is { } full
            ? $"{Mebibytes(full.FreeBytes)} MiB are free on the disk of {full.Place}, and a second copy of the data there takes "
                + $"{Mebibytes(full.DataBytes + ReservedBytes)} MiB with what PostgreSQL needs to go on: make room there"
            : null;
    }

    /// <summary>Why restored data do not take the place of those of this node, which leads and may restart, or null.</summary>
    /// <param name="state">The replicated state.</param>
    /// <param name="self">This node.</param>
    /// <param name="unixNowMs">Wall clock in Unix milliseconds, for what is scheduled.</param>
    /// <param name="data">What was restored.</param>
    public static string? WhyNotTaken(ClusterState state, NodeName self, long unixNowMs, RestoredData data)
    {
        if (state.Leadership is not Led led || led.Lease.Holder != self)
            return $"{state.Leader?.Value ?? "nobody"} leads: only the primary's data are replaced";
        if (state.Following is not null) return "the cluster follows a primary elsewhere; restore the data there";
        if (state.Settings.Pause) return "the cluster is paused, and the other members would not follow; resume it first";
        if (state.Handover is { } request && request.IsDue(unixNowMs)) return "a switchover is under way";
        if (data.SystemIdentifier != state.SystemIdentifier)
            return $"the restored data are of system {data.SystemIdentifier}, the cluster is {state.SystemIdentifier}";
        if (data.Timeline <= led.Promotion.Timeline || data.History.IsEmpty)
            return $"the restored data are on timeline {data.Timeline}, and the cluster has come to timeline {led.Promotion.Timeline} since; restore them "
                + $"once more";
        TimelineFork fork = data.History[^1];
        if (ClusterStateMachine.PromotionProblem(state, new(led.Lease.Epoch, self, data.Timeline, fork.Timeline, fork.SwitchLsn)) is not { } problem)
            return null;
        if (fork.Timeline >= led.Promotion.Timeline) return problem.Sentence;
        string branch = $"the restored data branch off timeline {fork.Timeline}";
        return state.FeatureLevel < ClusterStateMachine.AncestorRestoreLevel
            ? $"{branch}, and the cluster is on timeline {led.Promotion.Timeline}. Some members run a version that cannot return to an earlier timeline: "
                + "upgrade all members, then accept the data again"
            : $"{branch}, which is not an ancestor of the cluster's timeline {led.Promotion.Timeline}. Copy what you need with pg_dump, or see \"A new cluster "
                + "from a backup\" in docs/backup.md";
    }

    /// <summary>Whether a recorded promotion skipped a timeline, so that none of that timeline's own WAL is part of the leader's history.</summary>
    internal static bool IsAbandoned(ClusterState state, TimelineId timeline) =>
        state.Lineage.Any(promotion => promotion.ParentTimeline.IsKnown && promotion.ParentTimeline < timeline && timeline < promotion.Timeline);

    private static long Mebibytes(long bytes) => bytes / (1024 * 1024);
}
