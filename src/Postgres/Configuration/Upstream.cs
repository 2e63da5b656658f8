using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The server that a standby streams from.</summary>
public sealed record Upstream
{
    /// <summary>
    /// Its address; several hosts are allowed as libpq writes them, separated by commas, for a standby cluster. Without a host nothing is streamed.
    /// </summary>
    public required PostgresAddress Address { get; init; }
    /// <summary>The ports of several hosts, separated by commas; null when one port holds for all.</summary>
    public string? Ports { get; init; }

    /// <summary>The slot it keeps for us; null streams without one.</summary>
    public string? SlotName { get; init; }
    /// <summary>
    /// Whether it is a server of another cluster. Its members may have the names of this one's, and a standby that names itself like one of them would count
    /// as synchronous there.
    /// </summary>
    public bool IsRemote { get; init; }

    /// <summary>Only a writable server will do (<c>target_session_attrs=read-write</c>): for a remote primary with several hosts.</summary>
    public bool MustBeWritable { get; init; }
    /// <summary>Recovery settings that take precedence over recovery_conf: those of a standby cluster.</summary>
    public ImmutableSortedDictionary<string, string> RecoveryConf { get; init; } = ServerParameters.None;
}

/// <summary>The role that the configuration is written for.</summary>
public abstract record ConfiguredRole
{
    private ConfiguredRole() { }
    /// <summary>Writable.</summary>
    /// <param name="KeepsAccess">
    /// Whether rules of access that somebody else wrote stay where the configured ones ask the agent for a secret that may not be stored yet: it logs in by
    /// the former, stores it, and writes them.
    /// </param>
    public sealed record Primary(bool KeepsAccess = false) : ConfiguredRole;
    /// <summary>A standby; without an upstream it replays what it has and waits.</summary>
    public sealed record Standby(Upstream? Upstream) : ConfiguredRole
    {
        /// <summary>
        /// Whether the server has <c>wal_level</c> logical, or is started with it. Told to copy logical slots without it, one of version 17.0 to 17.5 ends.
        /// </summary>
        public bool HasLogicalWal { get; init; } = true;

        /// <summary>The same without a delay, whoever asked for it.</summary>
        internal Standby WithoutDelay() => this with
        {
            Upstream = (Upstream ?? new() { Address = new("", RemotePrimary.DefaultPort) }) with
            { RecoveryConf = ServerParameters.Of([new(ServerConfiguration.ApplyDelay, "0")]) },
        };
    }
    /// <summary>As the files say now, while PostgreSQL cannot be asked: a standby keeps the upstream that it was given last.</summary>
    public sealed record AsWritten : ConfiguredRole
    {
        /// <summary>Whether it waits no more before it applies a commit.</summary>
        public bool EndsDelay { get; init; }
    }
    /// <summary>Recovery to a target under recovery.signal, as a custom bootstrap asks for.</summary>
    public sealed record Recovery(ImmutableSortedDictionary<string, string> RecoveryConf) : ConfiguredRole;
}
