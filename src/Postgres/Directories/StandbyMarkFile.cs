using System.Globalization;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Records that a data directory is a standby's. If its control file later shows a primary on the same timeline,
/// somebody has written WAL that PostgreSQL and pg_rewind would take for the leader's. The next start erases the
/// evidence of such an <see cref="OutsideChange"/>, so this file keeps it.
/// </summary>
/// <param name="dataDir">The data directory.</param>
/// <param name="self">This node. A copy from another node or another incarnation counts for nothing.</param>
public sealed class StandbyMarkFile(string dataDir, NodeName self)
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "patroni.raft.standby";

    private string MarkFile => Path.Combine(dataDir, FileName);

    /// <summary>A base backup has the control file of its source, and is consistent although the source ran.</summary>
    private bool IsBaseBackup => DataDirectory.WasNeverStarted(dataDir);

    private string Owner => $"incarnation {DataIncarnation.Read(dataDir, self)}\nnode {self.Value}\n";

    /// <summary>What was done to the data of a stopped server.</summary>
    public OutsideChange ChangeOf(ControlData control) => control.WasReset
        ? OutsideChange.WalReset
        : ChangeOf(control.RanAsPrimary && !IsBaseBackup ? control.Timeline : null);

    /// <summary>What was done to the data, given the timeline on which it runs or last ran as a primary.</summary>
    public OutsideChange ChangeOf(TimelineId? asPrimary) => Read() switch
    {
        null => OutsideChange.None,
        { Change: OutsideChange.None } mark when asPrimary <= mark.Timeline => OutsideChange.RanAsPrimary,
        var mark => mark.Change,
    };

    /// <summary>
    /// Records the timeline of a standby, unless a change is recorded. A server that is being promoted shows its new
    /// timeline while it is still in recovery, but it has deleted standby.signal by then.
    /// </summary>
    public void NoteStandby(TimelineId timeline)
    {
        Content? mark = Read();
        if (mark is null or { Change: OutsideChange.None } && mark?.Timeline != timeline && SignalFiles.HasStandby(dataDir))
            Write(new(timeline, OutsideChange.None));
    }

    /// <summary>Records that a standby's data has run as a primary.</summary>
    public void NoteWrites()
    {
        if (Read() is { Change: OutsideChange.None } mark) Write(mark with { Change = OutsideChange.RanAsPrimary });
    }

    /// <summary>Records that this member's server was running in another directory.</summary>
    /// <param name="sparesBackup">False if that server reaches this directory by its own path.</param>
    public void NoteReplacement(bool sparesBackup)
    {
        if (!DataDirectory.HasCluster(dataDir) || (sparesBackup && IsBaseBackup)
            || Read() is { Change: OutsideChange.ReplacedRunningServer }) return;
        // Without an incarnation of this node, the mark would lose its meaning at the first look.
        DataIncarnation.ReadOrDraw(dataDir, self);
        Write(new(DataDirectory.NewestWal(dataDir), OutsideChange.ReplacedRunningServer));
    }

    /// <summary>Removes the file from the data of the recorded primary. Returns whether no mark is left.</summary>
    /// <param name="running">The timeline of the running primary. Only a promotion accepts a replaced directory.</param>
    public bool RemoveFromPrimary(TimelineId? running)
    {
        if (!File.Exists(MarkFile)) return true;
        if (Read() is { Change: OutsideChange.ReplacedRunningServer } mark && !(running > mark.Timeline)) return false;
        Remove();
        return true;
    }

    /// <summary>Removes the file durably, before the agent itself runs the data as a primary.</summary>
    public void Remove() => DurableFile.Delete(MarkFile);

    private Content? Read() => DurableFile.ReadOrNull(MarkFile)?.Split('\n', 3) is [var first, var second, var owner]
        && first.Split(' ') is ["change", var name] && Enum.TryParse(name, out OutsideChange change)
        && second.Split(' ') is ["timeline", var number]
        && uint.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out uint timeline) && owner == Owner
            ? new(new(timeline), change)
            : null;

    private void Write(Content mark) => DurableFile.Write(MarkFile,
        $"change {mark.Change}\ntimeline {mark.Timeline.Value}\n{Owner}", DataFileMode.Of(dataDir));

    private sealed record Content(TimelineId Timeline, OutsideChange Change);
}
