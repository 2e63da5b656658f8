using System.Globalization;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// What the agent's sessions, and those of its tools, have otherwise than the server is configured: nothing ends them for taking long or waiting. Given with
/// the login, because a limit may be shorter than the first statement.
/// </summary>
internal static class SessionOptions
{
    /// <summary>A superuser's session with these options loads no library, whatever its role and its database say.</summary>
    internal const string NoLibraries = "-c session_preload_libraries= -c local_preload_libraries=";

    /// <summary>Options for a server of the version of a data directory; one that is not there yet says nothing of what came after version 13.</summary>
    internal static string Of(string dataDir, TimeSpan? statementTimeout = null) => Of(VersionOf(dataDir), statementTimeout);

    /// <summary>Options for a server.</summary>
    /// <param name="majorVersion">Its version: it lets nobody in who names a parameter that it does not know. 0 when it is not known.</param>
    /// <param name="statementTimeout">statement_timeout; null for none.</param>
    internal static string Of(int majorVersion, TimeSpan? statementTimeout = null) =>
        // synchronous_commit: what we write must never wait for a standby.
        "-c synchronous_commit=local -c lock_timeout=0 -c idle_in_transaction_session_timeout=0 -c statement_timeout="
            + ((long)(statementTimeout?.TotalMilliseconds ?? 0)).ToString(CultureInfo.InvariantCulture)
            // A standby refuses serializable transactions, and a read-only default would stop the agent's own writes.
            + @" -c default_transaction_isolation=read\ committed -c default_transaction_read_only=off -c standard_conforming_strings=on"
            + (majorVersion >= 14 ? " -c idle_session_timeout=0" : "") + (majorVersion >= 17 ? " -c transaction_timeout=0" : "");

    /// <summary>
    /// The same for a superuser, who alone may say so: no trigger at the login shuts him out (version 17), neither one that writes, which lets nobody into a
    /// standby, nor one that refuses by the hour. And pg_stat_statements does not count him: while it tidies up, all whom it counts wait, and the server would
    /// look as if it hung. Where that is not loaded its parameter is nobody's, and taken.
    /// </summary>
    internal static string OfSuperuser(int majorVersion, TimeSpan? statementTimeout = null) =>
        Of(majorVersion, statementTimeout) + " -c role=none -c pg_stat_statements.track=none" + (majorVersion >= 17 ? " -c event_triggers=off" : "");

    /// <summary>The same at a server of the version of a data directory.</summary>
    internal static string OfSuperuser(string dataDir, TimeSpan? statementTimeout = null) => OfSuperuser(VersionOf(dataDir), statementTimeout);

    /// <summary>Options for whoever runs pg_rewind, at a server of the same version.</summary>
    internal static string OfRewind(PostgresSettings settings, TimeSpan? statementTimeout = null) =>
        settings.RewindCredentials.Username == settings.Superuser.Username
            ? $"{OfSuperuser(settings.DataDir, statementTimeout)} {NoLibraries}"
            : Of(settings.DataDir, statementTimeout);

    private static int VersionOf(string dataDir) =>
        int.TryParse(DurableFile.TryRead(Path.Combine(dataDir, "PG_VERSION")), out int version) ? version : 0;
}
