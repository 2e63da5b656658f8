using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Backups;

/// <summary>An instruction of the <see cref="BackupTracker"/>.</summary>
public abstract record BackupOrder
{
    private BackupOrder() { }

    /// <summary>Propose a change of the record. The tracker learns the outcome from the cluster state.</summary>
    /// <param name="Command">The change.</param>
    /// <param name="KillsLeftovers">Whether the programs of an earlier agent must be killed first.</param>
    public sealed record Propose(RecordBackup Command, bool KillsLeftovers = false) : BackupOrder;

    /// <summary>Begin the work on a run, and forget the progress and the result of earlier work.</summary>
    /// <param name="Run">The run.</param>
    public sealed record StartWork(BackupRun Run) : BackupOrder;

    /// <summary>Kill the work, which then has a result.</summary>
    public sealed record StopWork : BackupOrder;

    /// <summary>Read the whole repository.</summary>
    public sealed record Survey : BackupOrder;

    /// <summary>Archive a commit, read the newest part of the repository, and search it for gaps.</summary>
    public sealed record Audit : BackupOrder;
}
