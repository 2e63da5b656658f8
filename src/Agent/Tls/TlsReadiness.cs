using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Tls;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Tls;

/// <summary>Measures a database node before and after each step of <c>tls enable</c> and <c>tls rotate-ca</c>.</summary>
public static class TlsReadiness
{
    private const string KeepCommand = "'patroni-raft edit-config -p ssl=on'";

    /// <summary>Why the node cannot reach a mode, or null.</summary>
    public static async Task<string?> WhyRefusedAsync(PostgresSettings settings, TlsMode goal, CancellationToken cancellation)
    {
        if (goal == TlsMode.Required && (settings.In(false).PgHba.IsEmpty || settings.In(true).PgHba.IsEmpty || settings.Parameters.ContainsKey("hba_file")))
            return "the agent does not write pg_hba.conf, so it cannot require TLS. Put the rules into postgresql.pg_hba, and unset hba_file";
        if (goal == TlsMode.Required && new[] { settings.Superuser, settings.Replication, settings.RewindCredentials }
            .Any(static user => user.Options.GetValueOrDefault("sslmode") == "disable"))
            return "postgresql.authentication has sslmode: disable. Remove that option, and reload";
        if (goal == TlsMode.Required && ManagedTls.NeedsPlainLogins(settings))
            return "postgresql.pg_hba admits the other members only through hostnossl lines. Change those lines to host";
        if (settings.HasManagedCertificate) return null;

        TlsHandshake seen = await TlsProbe.HandshakeAsync(settings, null, cancellation);
        return (ManagedTls.IsOverridden(settings), seen.IsOffered) switch
        {
            (_, null) => $"{seen.Problem}. Start PostgreSQL",
            (true, false) => "PostgreSQL offers no TLS, and the configuration sets ssl, ssl_cert_file or ssl_key_file. Remove these parameters",
            (false, true) => PlaceholderCertificate.Find(settings) switch
            {
                { Obstacle: null } => null,
                { Obstacle: var obstacle } => $"PostgreSQL must keep its placeholder certificate, because {obstacle}. Or run {KeepCommand}",
                // Removing the parameters now would turn TLS off.
                null => $"PostgreSQL has a certificate from its own configuration files. To keep it, run {KeepCommand}. "
                    + "That is also the first step of 'Replace your own certificates' in docs/tls.md",
            },
            _ => null,
        };
    }

    /// <summary>The placeholder certificate that a member uses, or null. Reads the operator's files.</summary>
    public static PlaceholderCertificate? PlaceholderOf(PostgresSettings settings, ClusterState cluster) =>
        PlaceholderCertificate.Find(settings) is not { } found ? null
        : cluster.FeatureLevel < FeatureLevels.ProfileLevel ? new("some agents cannot replace it. Upgrade every agent")
        : found;

    /// <summary>Why a running PostgreSQL does not follow a state yet, or null.</summary>
    public static async Task<string?> WhyPendingAsync(PostgresSettings settings, TlsState state, CancellationToken cancellation)
    {
        // An expired CA has no valid certificate until its successor signs.
        if (state.Next is not null) return null;
        return (await TlsProbe.HandshakeAsync(settings, settings.HasManagedCertificate ? state.Signer.Certificate : null, cancellation)).Problem
            ?? (state.Mode == TlsMode.Offered || state.Previous is not null ? null : await TlsProbe.WhyNotStreamingAsync(settings, cancellation))
            ?? (state.Mode == TlsMode.Required ? await TlsProbe.WhyNotRequiredAsync(settings, cancellation) : null);
    }
}
