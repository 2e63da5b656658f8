using System.Collections.Immutable;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// Has the installed server begin a start, because it judges some parameters only then: whether the files of ssl_* can be read, whether there is a cipher for
/// ssl_ciphers, whether min_wal_size suits the segments (postmaster.c, be-secure-openssl.c, xlog.c). From version 15 on <c>postgres -C</c> goes that far for
/// what it has to compute, in any directory with a control file; it opens no port and takes no memory.
/// </summary>
public static class StartTrial
{
    private const int FirstVersion = 15;
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private static readonly string[] Files = ["ssl_cert_file", "ssl_key_file", "ssl_ca_file", "ssl_crl_file", "ssl_crl_dir", "ssl_dh_params_file"];

    // What the server says, in any version, and the parameter that it speaks of.
    private static readonly (string Text, string Name)[] Complaints =
    [
        ("cipher list", "ssl_ciphers"), ("cipher suites", "ssl_tls13_ciphers"), ("root certificate", "ssl_ca_file"), ("server certificate", "ssl_cert_file"),
        ("private key", "ssl_key_file"), ("revocation list", "ssl_crl_file"), ("DH parameters", "ssl_dh_params_file"), ("ECDH", "ssl_ecdh_curve"),
        ("curve name", "ssl_ecdh_curve"), ("group names", "ssl_groups"), ("SSL protocol version", "ssl_min_protocol_version"),
        ("\"min_wal_size\"", "min_wal_size"), ("\"max_wal_size\"", "max_wal_size"),
    ];

    /// <summary>The parameter by which a start failed, as far as what the server wrote tells it; null else.</summary>
    internal static string? NameIn(string output) =>
        Complaints.FirstOrDefault(complaint => output.Contains(complaint.Text, StringComparison.Ordinal)).Name;

    /// <summary>The first parameter by which a start would fail; null also when the server cannot be asked.</summary>
    /// <param name="settings">The instance, whose own files count, too.</param>
    /// <param name="parameters">The parameters that it would get.</param>
    /// <param name="cancellation">Ends the trial.</param>
    public static async Task<RefusedParameter?> RunAsync(
        PostgresSettings settings, ImmutableSortedDictionary<string, string> parameters, CancellationToken cancellation = default)
    {
        string control = Path.Combine(settings.DataDir, "global", "pg_control"), version = Path.Combine(settings.DataDir, "PG_VERSION");
        // Nothing of it is in most configurations.
        if (!parameters.Keys.Any(IsTried) || !File.Exists(control)) return null;
        if ((await ServerBinaries.MajorVersionAsync(settings, cancellation)).Version is not >= FirstVersion) return null;
        try
        {
            string text = string.Concat(Tried(settings, parameters).Select(static p => $"{p.Key} = {PostgresqlConf.Quote(p.Value)}\n"));
            string directory = Directory.CreateTempSubdirectory("prs-").FullName;
            try
            {
                Directory.CreateDirectory(Path.Combine(directory, "global"), Private);
                File.Copy(version, Path.Combine(directory, "PG_VERSION"));
                File.Copy(control, Path.Combine(directory, "global", "pg_control"));
                ToolResult result = await ParameterTrial.AskAsync(settings.Binary("postgres"), directory, "shared_memory_size", text, cancellation);
                // What else it may complain of is of this directory.
                return result.IsSuccess || ServerComplaints.LastFatal(result.Output) is not { } reason || NameIn(reason) is not { } name ? null
                    : new(parameters.ContainsKey(name) ? name : parameters.Keys.First(IsTried), $"PostgreSQL would not start: {reason}");
            }
            finally
            {
                Directory.Delete(directory, recursive: true);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static bool IsTried(string name) =>
        name.StartsWith("ssl", StringComparison.OrdinalIgnoreCase) || name.ToLowerInvariant() is "min_wal_size" or "max_wal_size";

    private static IEnumerable<KeyValuePair<string, string>> Tried(PostgresSettings settings, ImmutableSortedDictionary<string, string> parameters)
    {
        ImmutableSortedDictionary<string, string> all =
            ServerLayers.Plain(ServerLayers.Lasting(ServerParameters.None, UserFileReading.Read(settings), parameters));
        // A command of people's own is not run for a trial: then the key can be read by nobody else.
        bool hasTls = !all.ContainsKey("ssl_passphrase_command") && ParameterValue.ParseBool(all.GetValueOrDefault("ssl", "off")) == true;
        if (!hasTls) return all.Where(static one => IsTried(one.Key) && !one.Key.StartsWith("ssl", StringComparison.OrdinalIgnoreCase));
        foreach ((string name, string usual) in new[] { ("ssl_cert_file", "server.crt"), ("ssl_key_file", "server.key") })
            if (!all.ContainsKey(name)) all = all.SetItem(name, usual);
        foreach (string name in Files)
            if (all.GetValueOrDefault(name) is { Length: > 0 } file) all = all.SetItem(name, Path.Combine(settings.DataDir, file));
        return all.Where(static one => IsTried(one.Key));
    }
}
