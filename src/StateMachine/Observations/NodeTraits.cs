using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>Settings of one node that decisions need.</summary>
public sealed record NodeTraits
{
    /// <summary>Failover priority: 0 when <c>nofailover</c> is set.</summary>
    public int FailoverPriority { get; init; } = 1;
    /// <summary><c>use_pg_rewind</c>.</summary>
    public bool UsePgRewind { get; init; } = true;
    /// <summary><c>remove_data_directory_on_rewind_failure</c>.</summary>
    public bool RemoveDataOnRewindFailure { get; init; }
    /// <summary><c>remove_data_directory_on_diverged_timelines</c>.</summary>
    public bool RemoveDataOnDivergedTimelines { get; init; }
    /// <summary>Whether a new cluster is created by <c>bootstrap.method</c> rather than by initdb.</summary>
    public bool HasCustomBootstrap { get; init; }
    /// <summary>Whether replicas have a <c>restore_command</c>.</summary>
    public bool RestoresFromArchive { get; init; }
    /// <summary><c>pg_ctl_timeout</c>, in milliseconds.</summary>
    public long PgCtlTimeoutMs { get; init; } = 60_000;
    /// <summary>Whether a method of <c>create_replica_methods</c> works without a leader (<c>no_leader</c>).</summary>
    public bool RestoresWithoutLeader { get; init; }
    /// <summary>Whether the first of them works on the data that are there (<c>keep_data</c>).</summary>
    public bool ClonesOverData { get; init; }
    /// <summary>The member a replica should stream from, from <c>replicatefrom</c>; null for the leader.</summary>
    public NodeName? ReplicateFrom { get; init; }
    /// <summary>Whether it takes WAL from the archive alone (<c>nostream</c>).</summary>
    public bool NoStream { get; init; }
    /// <summary>Whether it streams from the primary itself, which alone gives copies of logical slots.</summary>
    public bool FollowsPrimary => !NoStream && ReplicateFrom is null;
    /// <summary>Where clients reach the node through a pooler, from <c>proxy_address</c>; empty when there is none.</summary>
    public string ProxyUrl { get; init; } = "";
    /// <summary>The poolers whose clients wait during a switchover, host:port (<c>pooler.hosts</c>).</summary>
    public ImmutableArray<string> Poolers { get; init; } = [];
    /// <summary>After how long they go on whatever happened, in milliseconds (<c>pooler.resume_timeout</c>).</summary>
    public long ResumeTimeoutMs { get; init; }
}
