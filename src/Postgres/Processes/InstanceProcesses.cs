using System.Collections.Immutable;
using System.Diagnostics;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>One process that belongs to an instance.</summary>
/// <param name="Pid">Process number.</param>
/// <param name="ParentPid">Parent; 1 (or a subreaper) for an orphan.</param>
/// <param name="Command">Its short name.</param>
/// <param name="IsServer">Whether it runs the PostgreSQL server's executable, so that it can write to the database.</param>
public sealed record InstanceProcess(int Pid, int ParentPid, string Command, bool IsServer);

/// <summary>
/// All processes of one instance at one moment: those whose working directory is the data directory, the orphans that went to the guard, and the descendants
/// of both. Measured: each backend calls setsid and survives the postmaster and its process group, still committing; the working
/// directory is what it hardly ever loses. An operator's programs in that directory are not counted (<see cref="ProcessKinds"/>).
/// </summary>
/// <param name="All">Ordered by number.</param>
/// <param name="ForeignPostmaster">The process of postmaster.pid, when it runs as another user, so that we can neither see its directory nor stop it.</param>
public sealed record InstanceProcesses(ImmutableArray<InstanceProcess> All, int? ForeignPostmaster)
{
    /// <summary>What could not be looked at, so that there may be more; null when everything was.</summary>
    public string? Unknown { get; init; }

    /// <summary>Nothing of the instance runs, and that is known.</summary>
    public bool IsEmpty => All.IsEmpty && ForeignPostmaster is null && Unknown is null;

    /// <summary>Names and numbers, for messages.</summary>
    public override string ToString() => IsEmpty ? "none"
        : string.Join(", ", All.Take(10).Select(p => $"{p.Command} ({p.Pid})"))
          + (All.Length > 10 ? $" and {All.Length - 10} more" : "")
          + (ForeignPostmaster is { } pid ? $" postmaster {pid} of another user" : "")
          + (Unknown is { } why ? $"{(All.IsEmpty ? "" : "; ")}processes that cannot be inspected ({why})" : "");

    /// <summary>Looks at every process of the machine; about 3 microseconds each, and more for those of the instance.</summary>
    public static InstanceProcesses Scan(string dataDir)
    {
        using ProcessTable table = new();
        return Scan(table, new(dataDir), 0);
    }

    /// <summary>Looks at every process of the machine.</summary>
    /// <param name="table">How.</param>
    /// <param name="home">By what those are known that work in the data directory.</param>
    /// <param name="orphansOf">The process to which orphans of the instance go and which has no other children; 0 for none.</param>
    internal static InstanceProcesses Scan(ProcessTable table, DataHome home, int orphansOf)
    {
        var scan = new InstanceScan(table);
        scan.Inside(home);
        scan.Descendants(orphansOf);
        int? foreign = scan.ForeignPostmaster(home.DataDir);
        SpareDescriptors.Refill();
        return new([.. scan.Found.Values.OrderBy(p => p.Pid)], foreign) { Unknown = scan.Unknown };
    }
}

/// <summary>
/// Proof that no process of the instance was left: two successive scans found none. Only <see cref="InstanceController"/>
/// makes it. Releasing leadership, wiping, cloning and rewinding ask for it, so that none can happen beside a living backend.
/// </summary>
public sealed class VerifiedStopped
{
    private readonly InstanceController controller;
    private readonly long launches;
    private readonly long timestamp = Stopwatch.GetTimestamp();

    internal VerifiedStopped(InstanceController controller, long launches, string dataDir)
    {
        this.controller = controller;
        this.launches = launches;
        DataDir = dataDir;
    }

    /// <summary>The data directory that was verified.</summary>
    public string DataDir { get; }

    /// <summary>Time since the second empty scan.</summary>
    public TimeSpan Age => Stopwatch.GetElapsedTime(timestamp);

    /// <summary>Whether nothing was launched since: a proof from before a launch proves nothing.</summary>
    public bool IsCurrent => controller.Launches == launches;

    /// <summary>Refuses to be used for another directory or after a launch.</summary>
    /// <exception cref="InvalidOperationException">It is used so: a bug in the caller.</exception>
    internal void Require(string dataDir)
    {
        if (!IsCurrent || !string.Equals(DataDir, dataDir, StringComparison.Ordinal))
            throw new InvalidOperationException($"PostgreSQL was verified as stopped in {DataDir}, but that check is no "
                + $"longer valid for {dataDir}.");
    }
}
