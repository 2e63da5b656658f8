using System.Collections.Immutable;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Upgrades;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>How a new cluster begins.</summary>
public sealed record BootstrapSettings
{
    /// <summary>The first dynamic configuration as JSON, exactly the keys that were written.</summary>
    public required string DynamicJson { get; init; }

    /// <summary>Options of initdb.</summary>
    public required ImmutableArray<ToolOption> InitDb { get; init; }

    /// <summary>The user's own method; <c>null</c> for initdb.</summary>
    public required CustomBootstrap? Method { get; init; }

    /// <summary>All sections with a command that makes a data directory, whether <see cref="Method"/> is one of them or not.</summary>
    public ImmutableArray<CustomBootstrap> Methods { get; init; } = [];

    /// <summary>The method that restores a backup if the operator names none, or null.</summary>
    public CustomBootstrap? RestoreMethod => Method ?? (Methods is [var only] ? only : null);

    /// <summary>Command after the first start.</summary>
    public required string? PostBootstrap { get; init; }

    /// <summary>Lines for pg_hba.conf when nothing else gives any.</summary>
    public required ImmutableArray<string> PgHba { get; init; }
}

/// <summary>
/// The part of the <c>postgresql</c> section that only the local file sets. What the dynamic configuration may set
/// too is merged by <see cref="EffectivePostgres"/>.
/// </summary>
public sealed record LocalPostgres
{
    /// <summary>Hosts PostgreSQL listens on; <c>*</c> for all.</summary>
    public required ImmutableArray<string> ListenHosts { get; init; }

    /// <summary>Its port.</summary>
    public required int Port { get; init; }

    /// <summary>Where others reach it.</summary>
    public required HostPort ConnectAddress { get; init; }

    /// <summary>A pooler in front of it.</summary>
    public required HostPort? ProxyAddress { get; init; }

    /// <summary>Absolute path of the data directory.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>Absolute path of the directory for the agent's own marks and logs about this instance.</summary>
    public required string StateDirectory { get; init; }

    /// <summary>Absolute path of the configuration files' directory.</summary>
    public required string ConfigDirectory { get; init; }

    /// <summary>Name of postgresql.conf without its end.</summary>
    public required string ConfigBaseName { get; init; }

    /// <summary>Directory of programs; <c>null</c> searches PATH.</summary>
    public required string? BinDirectory { get; init; }

    /// <summary>Other names of programs.</summary>
    public required ImmutableSortedDictionary<string, string> BinNames { get; init; }

    /// <summary>Absolute path of the password file the agent writes.</summary>
    public required string PgPass { get; init; }

    /// <summary>Database the agent connects to.</summary>
    public required string Database { get; init; }

    /// <summary>The superuser.</summary>
    public required Credentials Superuser { get; init; }

    /// <summary>The standbys' user.</summary>
    public required Credentials Replication { get; init; }

    /// <summary>pg_rewind's user; <c>null</c> when the superuser does it.</summary>
    public required Credentials? Rewind { get; init; }

    /// <summary>Included instead of postgresql.base.conf.</summary>
    public required string? CustomConf { get; init; }

    /// <summary>Bytes of all saved copies of discarded WAL together; 0 disables the copy.</summary>
    public long DiscardedWalMaxSize { get; init; } = PostgresSettings.DefaultDiscardedWalMaxSize;

    /// <summary>How long a copy of discarded WAL is kept.</summary>
    public TimeSpan DiscardedWalMaxAge { get; init; } = PostgresSettings.DefaultDiscardedWalMaxAge;

    /// <summary>The section as written.</summary>
    public required SettingMap Document { get; init; }

    /// <summary>The record from which the directories above follow.</summary>
    public UpgradeRecord Upgrade { get; private init; } = UpgradeRecord.None;

    private LocalPostgres? Configured { get; init; }

    /// <summary>The section with the directories that the configuration names.</summary>
    internal LocalPostgres AsConfigured => Configured ?? this;

    /// <summary>The section with the directories that major upgrades have put into effect.</summary>
    internal LocalPostgres After(UpgradeRecord record)
    {
        LocalPostgres own = AsConfigured;
        string data = record.Map(own.DataDirectory);
        return ReferenceEquals(record, UpgradeRecord.None) ? own : own with
        {
            Configured = own,
            Upgrade = record,
            DataDirectory = data,
            ConfigDirectory = record.Map(own.ConfigDirectory),
            StateDirectory = own.StateDirectory == own.DataDirectory + ".agent" ? data + ".agent" : own.StateDirectory,
            PgPass = Path.GetDirectoryName(own.PgPass) is var place && (place == own.DataDirectory || place == own.DataDirectory + ".agent")
                ? data + own.PgPass[own.DataDirectory.Length..]
                : own.PgPass,
            BinDirectory = own.BinDirectory is { } programs ? record.Map(programs) : record.Paths.GetValueOrDefault(UpgradeRecord.SearchPath),
        };
    }
}
