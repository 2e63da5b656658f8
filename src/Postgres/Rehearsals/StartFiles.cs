using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>Checks the files that PostgreSQL needs for a start. Each result names the cause and the next step.</summary>
public static class StartFiles
{
    private const int Read = 4, ReadWrite = 6, Everything = 7;

    /// <summary>Most of these are usually empty, so a cleaner may remove them. PostgreSQL does not create them again.</summary>
    private static readonly string[] Directories =
    [
        "pg_commit_ts", "pg_logical/mappings", "pg_logical/snapshots", "pg_notify", "pg_replslot", "pg_serial",
        "pg_snapshots", "pg_tblspc", "pg_twophase", "pg_wal",
    ];

    /// <summary>The TLS files that a server's parameters name. The managed certificate is left out, because the agent repairs it.</summary>
    public static IEnumerable<string> TlsFilesIn(IReadOnlyDictionary<string, string> parameters) =>
        ParameterValue.ParseBool(parameters["ssl"]) != true ? []
        : new[] { "ssl_cert_file", "ssl_key_file", "ssl_ca_file", "ssl_crl_file", "ssl_dh_params_file" }
            .Select(name => parameters.GetValueOrDefault(name, ""))
            .Where(static path => path.Length > 0 && !ServerCertificate.IsManaged(path));

    /// <summary>Whether this user cannot read a file. A path that was not valid UTF-8 cannot be checked.</summary>
    public static bool IsUnreadable(string path) => !path.Contains('\uFFFD') && Libc.Access(path, Read) != 0;

    /// <summary>The obstacle while another directory has taken the place of the running server's.</summary>
    public static string WhenReplaced(PostgresSettings settings) =>
        $"a mount or a changed link has replaced {settings.DataDir} under the running server, and the copy cannot be "
        + "started; undo that change, and move the data with the service stopped";

    /// <summary>Checks the data directory, its tablespaces and the state directory.</summary>
    internal static IEnumerable<string> OfDirectories(PostgresSettings settings)
    {
        string InData(string name) => Path.Combine(settings.DataDir, name);
        string user = Environment.UserName;

        foreach (string directory in new[] { settings.DataDir, settings.EffectiveConfigDir, settings.StateDirectory })
            if (DirectoryAccess.WhyNotWritten(directory) is { } denied) yield return $"{denied}; correct the owner and the mode";
        string[] missing = [.. Directories.Where(name => Libc.Access(InData(name), Everything) != 0)];
        if (missing.Length > 0)
        {
            yield return $"directories in {settings.DataDir} are missing or not writable ({string.Join(", ", missing)}); give them "
                + $"to user {user}. Create a directory again if it was empty, and otherwise re-clone this member";
            yield break;
        }
        if (File.Exists(InData("recovery.conf")))
            yield return $"{InData("recovery.conf")} exists, which PostgreSQL refuses from version 12 on; move the file away";
        if (IsUnreadable(InData("PG_VERSION"))) yield return Unreadable(InData("PG_VERSION"));
        foreach (string file in new[] { InData("global/pg_control"), Path.Combine(settings.StateDirectory, "postgresql.log") })
            if (File.Exists(file) && Libc.Access(file, ReadWrite) != 0) yield return $"user {user} cannot write {file}; correct the owner and the mode";
        foreach (string location in AttachedDirectories.Links(settings.DataDir).Where(static link => !link.IsWal).Select(static link => link.Target))
        {
            if (Libc.Access(location, Read) != 0 || !Directory.EnumerateDirectories(location, "PG_*").Any())
                yield return $"the tablespace in {location} is missing or unreadable; mount its file system, "
                    + $"and give it to user {user}. If the storage is new, re-clone this member";
        }
    }

    /// <summary>Checks the paths in the parameters of the next start.</summary>
    internal static IEnumerable<string> OfParameters(PostgresSettings settings, ImmutableSortedDictionary<string, string> parameters)
    {
        string[] files = [parameters["config_file"], parameters["hba_file"], .. TlsFilesIn(parameters)];
        foreach (string file in files.Select(file => Path.Combine(settings.DataDir, file)).Where(IsUnreadable))
            yield return $"{Unreadable(file)}, or correct the parameter that names it";
        foreach (string directory in parameters["unix_socket_directories"].Split(',').Select(static one => one.Trim(' ', '"')).Where(Path.IsPathRooted))
        {
            // The agent creates only the directories of its own configuration.
            bool isAvailable = Directory.Exists(directory) || settings.UnixSocketDirectories.Contains(directory);
            if (!isAvailable || DirectoryAccess.WhyNotWritten(directory) is not null)
                yield return $"the socket directory {directory} is missing or not writable; create it for user {Environment.UserName}";
        }
    }

    private static string Unreadable(string file) =>
        $"{file} is missing or unreadable; restore the file, and let user {Environment.UserName} read it";
}
