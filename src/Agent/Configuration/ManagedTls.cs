using System.Collections.Immutable;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The effect of managed TLS on a node's settings. The operator's own TLS settings always win.</summary>
/// <param name="Files">The node's files.</param>
/// <param name="Mode">The cluster's mode.</param>
/// <param name="Roots">The trusted CAs, as PEM.</param>
/// <param name="IsRotating">Whether a replacement of the CA is unfinished.</param>
public sealed record ManagedTls(TlsDirectory Files, TlsMode Mode, string Roots, bool IsRotating)
{
    /// <summary>Whether ALTER SYSTEM on this node, a temporary CA, or any setting of another member replaces the managed certificate.</summary>
    public bool IsAltered { get; init; }

    /// <summary>The certificate that the operator has chosen in PostgreSQL's configuration files.</summary>
    public (string Certificate, string Key)? OwnFiles { get; init; }

    /// <inheritdoc cref="TlsState.ReplacesPlaceholder"/>
    public bool ReplacesPlaceholder { get; init; }

    /// <inheritdoc cref="OwnCertificate.IsAbsent"/>
    private bool LacksOwnFiles { get; init; }

    /// <summary>Reads a node's files. Null if the node has no managed TLS, or if this user cannot read the files.</summary>
    public static ManagedTls? Read(string? raftDirectory) => raftDirectory is null ? null : Of(new(raftDirectory), new TlsDirectory(raftDirectory).Read());

    /// <summary>The effect of a state.</summary>
    public static ManagedTls? Of(TlsDirectory files, TlsState? state) =>
        state is null ? null : new(files, state.Mode, state.Roots(), state.ContinueRotation() is not null)
        {
            IsAltered = state.IsTemporary(),
            ReplacesPlaceholder = state.ReplacesPlaceholder,
        };

    /// <summary>The effect on a node whose PostgreSQL has these configuration files.</summary>
    public ManagedTls With(OwnCertificate own) => this with
    {
        IsAltered = IsAltered || own.IsAltered,
        OwnFiles = (ReplacesPlaceholder ? own.WithoutPlaceholder() : own).Files,
        LacksOwnFiles = own.IsAbsent,
    };

    /// <summary>Whether the operator's configuration decides about the certificate of PostgreSQL.</summary>
    public static bool IsOverridden(PostgresSettings settings) =>
        !settings.HasManagedCertificate && new[] { settings.Parameters, settings.AsPrimary.Parameters, settings.AsReplica.Parameters }
            .Any(static parameters => parameters.ContainsKey("ssl") || parameters.ContainsKey("ssl_cert_file") || parameters.ContainsKey("ssl_key_file"));

    /// <summary>Whether the operator's <c>pg_hba</c> admits replication or <c>pg_rewind</c> only without TLS.</summary>
    public static bool NeedsPlainLogins(PostgresSettings settings)
    {
        HbaRules rules = HbaRules.Parse(settings.In(isReplica: false).PgHba);
        return rules.AdmitsOnlyPlain(settings.Replication.Username, null) || rules.AdmitsOnlyPlain(settings.RewindCredentials.Username, settings.Database);
    }

    /// <summary>A node with its own API certificate and no CA file keeps trusting the system's CAs.</summary>
    internal CtlSettings Apply(CtlSettings ctl, bool hasOwnCertificate) =>
        hasOwnCertificate && ctl.CaCert is null ? ctl : ctl with { Managed = this };

    internal PostgresSettings Apply(PostgresSettings settings, bool isStandbyCluster)
    {
        if (ReplacesPlaceholder && PlaceholderCertificate.IsSelectedBy(settings.Parameters, LacksOwnFiles))
            settings = settings with { Parameters = settings.Parameters.RemoveRange(PlaceholderCertificate.Parameters) };
        bool hasParameters = IsOverridden(settings), isOwn = hasParameters || OwnFiles is not null;
        // The operator's files are named again, so that PostgreSQL can start right after an ALTER SYSTEM RESET.
        (string certificate, string key) = OwnFiles ?? (Files.CertificateFile, Files.CertificateFile);

        // The leader of a standby cluster connects to a server with another CA.
        KeyValuePair<string, string>[] login = Mode >= TlsMode.Verified && !isOwn && !IsAltered && !isStandbyCluster && !NeedsPlainLogins(settings)
            ? [new("sslmode", "verify-full"), new("sslrootcert", Files.RootsFile)]
            : Mode == TlsMode.Required ? [new("sslmode", "require")] : [];
        Credentials Secure(Credentials user) =>
            user.Options.ContainsKey("sslmode") || user.Options.ContainsKey("sslrootcert") ? user : user with { Options = user.Options.SetItems(login) };

        return (Mode == TlsMode.Required ? RejectPlainLogins(settings) : settings) with
        {
            HasManagedCertificate = !isOwn,
            RequiresTls = Mode == TlsMode.Required,
            Parameters = hasParameters ? settings.Parameters.SetItem("ssl", settings.Parameters.GetValueOrDefault("ssl", "on"))
                : settings.Parameters.SetItems([new("ssl", "on"), new("ssl_cert_file", certificate), new("ssl_key_file", key)]),
            Replication = Secure(settings.Replication),
            RemoteReplication = isStandbyCluster ? Secure(settings.Replication) : settings.Replication,
            RewindCredentials = Secure(settings.RewindCredentials),
        };
    }

    /// <summary>The settings with two first <c>pg_hba</c> rules that reject TCP logins without TLS.</summary>
    internal static PostgresSettings RejectPlainLogins(PostgresSettings settings) => settings with
    {
        PgHba = Guard(settings.PgHba),
        AsPrimary = Guard(settings.AsPrimary),
        AsReplica = Guard(settings.AsReplica),
        AsStandbyLeader = settings.AsStandbyLeader is { } leading ? Guard(leading) : null,
    };

    private static RoleSettings Guard(RoleSettings role) => role.PgHba.IsEmpty ? role : role with { PgHba = Guard(role.PgHba) };

    private static ImmutableArray<string> Guard(ImmutableArray<string> rules) =>
        rules.IsEmpty ? rules : ["hostnossl all all all reject", "hostnossl replication all all reject", .. rules];
}
