using System.Collections.Concurrent;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>The segments in one directory of an archive.</summary>
/// <param name="Segments">The segments.</param>
/// <param name="Times">The modification time of the last segment of each range.</param>
internal sealed record WalDirectory(WalSet Segments, KeyValuePair<SegmentRange, DateTimeOffset>[] Times);

/// <summary>
/// The parts of one repository's archives that change only if files are deleted or put back. The cache exists only in
/// memory, and a new one makes the next reading list everything. Thread-safe.
/// </summary>
public sealed class ArchiveCache
{
    /// <summary>By the path below the stanza's archive.</summary>
    internal ConcurrentDictionary<string, WalDirectory> Directories { get; } = [];

    /// <summary>By the path and the modification time of the history file.</summary>
    internal ConcurrentDictionary<(string File, DateTimeOffset Time), RecoveryPath> Paths { get; } = [];
}
