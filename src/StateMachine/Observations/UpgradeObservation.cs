using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>How far the files of a member have come in a major upgrade. The member stores the stage before it acts on it.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<UpgradeStage>))]
public enum UpgradeStage
{
    /// <summary>There is no working directory.</summary>
    None,
    /// <summary>There is a working directory, and the data directory is untouched.</summary>
    Prepared,
    /// <summary>A standby has the primary's manifest.</summary>
    Fetched,
    /// <summary>pg_upgrade has begun, and may have disabled the data directory.</summary>
    Converting,
    /// <summary>pg_upgrade has succeeded. No server has run on the result.</summary>
    Converted,
    /// <summary>Directories are being renamed. The member must complete this before anything else.</summary>
    Switching,
}

/// <summary>The work of a member in a major upgrade. Every job can be repeated.</summary>
public enum UpgradeJob
{
    /// <summary>Run the checks, and create the empty new cluster.</summary>
    Prepare,
    /// <summary>Run pg_upgrade, and write the manifest.</summary>
    Convert,
    /// <summary>Write a standby's dirty pages while pg_upgrade runs, so that its shutdown after the commit is short.</summary>
    Restartpoint,
    /// <summary>Copy the manifest from the primary.</summary>
    Fetch,
    /// <summary>Delete the working directory, and enable the data directory again.</summary>
    Discard,
    /// <summary>Set the data directory aside, and continue with the version in effect.</summary>
    Switch,
    /// <summary>Run <c>postgresql.post_upgrade</c>.</summary>
    Hook,
    /// <summary>Rebuild the statistics, and look for extension updates.</summary>
    Analyze,
    /// <summary>Delete the directories that were set aside.</summary>
    RemoveOld,
    /// <summary>Check again that the reserve has its data and the old programs. The order names the task instead of the operation.</summary>
    Confirm,
    /// <summary>Compare the server with its inventory from before the upgrade. The order names the task instead of the operation.</summary>
    Compare,
}

/// <summary>A job for an upgrade.</summary>
/// <param name="Job">The job.</param>
/// <param name="Id">The operation that checks or commits the upgrade.</param>
public sealed record UpgradeOrder(UpgradeJob Job, long Id);

/// <summary>How a job ended.</summary>
/// <param name="Succeeded">Whether it succeeded.</param>
/// <param name="Text">The reason for a failure. After a success, findings for the operator, one per line.</param>
/// <param name="EndedMs">When it ended, CLOCK_BOOTTIME milliseconds.</param>
public sealed record UpgradeOutcome(bool Succeeded, string Text, long EndedMs);

/// <summary>A member's own part of a major upgrade.</summary>
public sealed record UpgradeObservation
{
    /// <summary>A member that has nothing to do with an upgrade.</summary>
    public static UpgradeObservation None { get; } = new();

    /// <summary>The major version of the programs in use; 0 if it is unknown.</summary>
    public int Major { get; init; }
    /// <summary>The operation to which <see cref="Stage"/> belongs.</summary>
    public long Id { get; init; }
    /// <inheritdoc cref="UpgradeStage"/>
    public UpgradeStage Stage { get; init; }
    /// <summary>After pg_upgrade: the new system identifier and checkpoint.</summary>
    public TaskResult Converted { get; init; }
    /// <summary>Whether the member keeps away from the WAL archive, because the hook has not succeeded yet.</summary>
    public bool AwaitsHook { get; init; }
    /// <summary>Whether directories of another version are kept.</summary>
    public bool HasOldData { get; init; }
    /// <summary>The job that runs in the background, or null.</summary>
    public UpgradeOrder? Running { get; init; }
    /// <summary>The latest outcome of each job that this agent process has run.</summary>
    public ImmutableDictionary<UpgradeOrder, UpgradeOutcome> Outcomes { get; init; } = ImmutableDictionary<UpgradeOrder, UpgradeOutcome>.Empty;

    /// <summary>Whether the member's programs or data belong to the version that is not in effect.</summary>
    public bool IsBehind(ClusterState state, DataView data) => state.Upgrade is { } upgrade
        && (data is PresentData present ? present.SystemIdentifier == upgrade.OtherSystem : Major != 0 && Major != upgrade.Major);
}
