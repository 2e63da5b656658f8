using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>What a primary's statistics say about its clients. Only the differences between two readings have a meaning.</summary>
public sealed record PrimaryActivity
{
    /// <summary>The WAL flush position.</summary>
    public Lsn FlushLsn { get; init; }

    /// <summary>Whether a client's backend is waiting to insert, write or flush WAL.</summary>
    public bool WaitsForWal { get; init; }

    /// <summary>The lowest ID of a transaction whose commit waits for a synchronous standby; 0 when none waits.</summary>
    public long WaitingXid { get; init; }

    /// <summary>The newest transaction ID that has ended. Autovacuum advances it too.</summary>
    public long CompletedXid { get; init; }

    /// <summary>Sessions so far; null when PostgreSQL does not count them.</summary>
    public long? Sessions { get; init; }

    /// <summary>When a client last began or ended a statement, in Unix microseconds.</summary>
    public long StatementUs { get; init; }

    /// <summary>The same for clients on other hosts.</summary>
    public long RemoteStatementUs { get; init; }

    /// <summary>The process ID of the checkpointer, which changes with every restart after a crash; 0 when it is not known.</summary>
    public int Run { get; init; }

    /// <summary>Whether one commit has been waiting for a standby since an earlier reading.</summary>
    internal bool WaitsSince(PrimaryActivity? before) => WaitingXid != 0 && WaitingXid == before?.WaitingXid;

    /// <summary>Whether a client may have committed since an earlier reading.</summary>
    internal bool HasCommitsSince(PrimaryActivity before) =>
        CompletedXid > before.CompletedXid && (Sessions is null || Sessions != before.Sessions || StatementUs > before.StatementUs);
}
