using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// Whether a list for pg_hba.conf would lock the agent, or the replicas, out of PostgreSQL. The list stays its owner's: nothing is put into it.
/// </summary>
public static class HbaLockout
{
    /// <summary>Why the agent could surely not log in any more, or PostgreSQL not start, or null.</summary>
    /// <param name="settings">The instance, with the list that it would get.</param>
    /// <param name="majorVersion">The server's version; 0 when it is not known.</param>
    public static string? WhyLockedOut(PostgresSettings settings, int majorVersion = 0)
    {
        if (settings.PgHba.IsEmpty || settings.Parameters.ContainsKey("hba_file")) return null;
        HbaRules rules = HbaRules.Parse(settings.PgHba, majorVersion);
        if (rules.TokenLine is { } line && LacksValidator(settings))
            return $"postgresql.pg_hba would lock the agent out of PostgreSQL: the line '{SettingMask.OfRule(line)}' is invalid while "
                + "oauth_validator_libraries is empty";
        if (rules.WhyRefused(LoginOf(settings)) is not { } reason) return null;
        string tls = rules.Problem is null && SpeaksTls(settings) == false ? " (hostssl lines never match while ssl is off)" : "";
        return $"postgresql.pg_hba would lock the agent out of PostgreSQL: {reason}{tls}";
    }

    /// <summary>
    /// Whether the agent, which rules that somebody else wrote let in, needs a secret stored for SCRAM by those of the configuration: before version 14
    /// passwords are stored for md5 by default, and such a secret opens nothing else.
    /// </summary>
    /// <param name="settings">The instance, with the list that it would get.</param>
    /// <param name="rules">The present pg_hba.conf.</param>
    public static bool AsksForOtherSecret(PostgresSettings settings, string rules)
    {
        HbaLogin login = LoginOf(settings);
        return settings.Superuser.Password is not null && HbaRules.Parse(settings.PgHba).MethodFor(login) == "scram-sha-256"
            && HbaRules.Parse([rules]).MethodFor(login) is "md5" or "password" or "trust";
    }

    /// <summary>Why PostgreSQL would have no map of user names at all after its next start, or null.</summary>
    /// <param name="lines">The list for pg_ident.conf.</param>
    public static string? WhyNoMaps(IEnumerable<string> lines) => IdentRules.WhyRefused(lines);

    /// <summary>Whether any line lets somebody in by SCRAM alone.</summary>
    public static bool AsksForScram(PostgresSettings settings) =>
        settings.In(isReplica: false).PgHba.Any(static line => line.Contains("scram-sha-256", StringComparison.Ordinal));

    /// <summary>Why no replica could stream from this instance, or null.</summary>
    /// <param name="settings">The instance, with the list that it would get.</param>
    public static string? WhyNoReplication(PostgresSettings settings)
    {
        if (settings.PgHba.IsEmpty || settings.Parameters.ContainsKey("hba_file")) return null;
        HbaRules rules = HbaRules.Parse(settings.PgHba);
        return rules.Problem is null && !rules.MayReplicate(settings.Replication.Username, SpeaksTls(settings) != false)
            ? "postgresql.pg_hba would lock the replicas out: add a host line for the database 'replication' and user "
                + $"\"{settings.Replication.Username}\""
            : null;
    }

    /// <summary>
    /// Why no standby could copy the logical slots of this instance, or null. It asks for them by SQL: PostgreSQL as the replication user, the agent as the
    /// one of pg_rewind.
    /// </summary>
    /// <param name="settings">The instance, with the list that it would get.</param>
    /// <param name="majorVersion">Its version; 0 when that is not known, and nothing is refused.</param>
    public static string? WhyNoCopies(PostgresSettings settings, int majorVersion)
    {
        if (majorVersion == 0 || settings.PgHba.IsEmpty || settings.Parameters.ContainsKey("hba_file")) return null;
        string user = (majorVersion >= FeedCopies.CopyingMajor ? settings.Replication : settings.RewindCredentials).Username;
        HbaRules rules = HbaRules.Parse(settings.PgHba);
        return rules.Problem is null && !rules.MayConnect(user, settings.Database, SpeaksTls(settings) != false)
            ? $"postgresql.pg_hba keeps standbys from copying logical slots: add a host line for user \"{user}\" and "
                + $"database \"{settings.Database}\""
            : null;
    }

    private static HbaLogin LoginOf(PostgresSettings settings)
    {
        PostgresAddress local = ConfiguredAddress.Of(settings);
        bool socket = local.Host.StartsWith('/');
        IPAddress? from = !socket && IPAddress.TryParse(local.Host, out IPAddress? known) ? SourceFor(known) : null;
        string? mode = settings.Superuser.SslMode;
        bool mayUseTls = mode != "disable" && SpeaksTls(settings) != false;
        return new(settings.Superuser.Username, settings.Database, socket, from, mayUseTls)
        {
            UsesTls = mayUseTls && mode is "require" or "verify-ca" or "verify-full",
        };
    }

    /// <summary>
    /// The address from which a connection to a local address comes. For 127.0.1.1 or a secondary address, that is the
    /// primary address of the interface. Connecting a datagram socket sends nothing.
    /// </summary>
    private static IPAddress SourceFor(IPAddress local)
    {
        try
        {
            using Socket target = new(local.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            using Socket source = new(local.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            target.Bind(new IPEndPoint(local, 0));
            source.Connect(target.LocalEndPoint!);
            return ((IPEndPoint)source.LocalEndPoint!).Address;
        }
        catch (SocketException)
        {
            return local;
        }
    }

    /// <summary>Whether nothing checks tokens, as the server's files say in the order in which they win: then a line for them makes its file void.</summary>
    private static bool LacksValidator(PostgresSettings settings)
    {
        const string Libraries = "oauth_validator_libraries";
        string? written = settings.Parameters.GetValueOrDefault(Libraries);
        // What a method of the user's own will bring is not known.
        if (!DataDirectory.HasCluster(settings.DataDir)) return written is "" || (written is null && settings.CustomBootstrap is null);
        try
        {
            return ServerLayers.ValueOf(settings, Libraries, written) is null or "";
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Whether the server offers encryption, as its files say in the order in which they win; null when that is not known, or plays no part.</summary>
    private static bool? SpeaksTls(PostgresSettings settings)
    {
        if (!settings.PgHba.Any(static line => line.Contains("hostssl", StringComparison.Ordinal))) return null;
        try
        {
            string? written = settings.Parameters.GetValueOrDefault("ssl");
            // A new cluster gets its files from initdb, or from wherever a method of the user's own has them.
            if (!DataDirectory.HasCluster(settings.DataDir)) return written is null ? null : ParameterValue.ParseBool(written);
            return ParameterValue.ParseBool(ServerLayers.ValueOf(settings, "ssl", written) ?? "off");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
