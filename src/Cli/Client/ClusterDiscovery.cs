using System.Collections.Immutable;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Cli.Client;

/// <summary>What the command line and the environment say about where the cluster is.</summary>
/// <param name="ConfigFile"><c>-c</c>.</param>
/// <param name="Addresses"><c>-d</c>.</param>
/// <param name="Insecure"><c>-k</c>.</param>
public sealed record ClientOptions(string? ConfigFile, string? Addresses, bool Insecure);

/// <summary>Where the nodes of a cluster are.</summary>
/// <param name="Scope">Name of the cluster; <c>null</c> when it is not known.</param>
/// <param name="Urls">Base addresses of APIs, most likely first.</param>
/// <param name="Ctl">Credentials and certificates.</param>
/// <param name="Origin">Who says so: a file, or words for the user when there are no addresses.</param>
public sealed record FoundCluster(string? Scope, ImmutableArray<Uri> Urls, CtlSettings Ctl, string Origin)
{
    /// <summary>The cluster's secret (<c>raft.password</c>), which entitles to see and change the Raft group; <c>null</c> when it is not known.</summary>
    public string? RaftPassword { get; init; }

    /// <summary>The files of <c>raft.tls</c>, whose key can sign requests; <c>null</c> when they are not known.</summary>
    public RaftTlsFiles? RaftTls { get; init; }

    /// <summary>Why the file of a password is unusable; <c>null</c> if there is no such file.</summary>
    public string? PasswordProblem { get; init; }
}

/// <summary>
/// Finds the cluster. In this order: <c>-d</c> or DCS_URL (with the credentials of a file, if there is one); <c>-c</c> or
/// PATRONICTL_CONFIG_FILE; ~/.config/patroni/patronictl.yaml; the PATRONI_* variables; and on a node the files in /etc/patroni-raft, or
/// the agent that runs there. What was asked for and is not there is refused; nothing is guessed between two clusters.
/// </summary>
/// <param name="environment">Variables.</param>
/// <param name="local">What this machine has.</param>
public sealed class ClusterDiscovery(IReadOnlyDictionary<string, string> environment, LocalNodes local)
{
    internal const string Advice = "Use -c FILE, or -d http://host:8008.";

    private const int DefaultPort = 8008;

    /// <summary>For this process, with its own variables unless others are given.</summary>
    public static ClusterDiscovery OfProcess(IReadOnlyDictionary<string, string>? variables = null) =>
        new(variables ?? ConfigurationRequest.ProcessEnvironment(), new LocalNodes("/etc/patroni-raft", "/proc"));

    /// <summary>Finds it.</summary>
    /// <exception cref="CliException">The file is missing or wrong, an address is none, or there are several clusters.</exception>
    public FoundCluster Find(ClientOptions options)
    {
        var file = FromFile(options);
        var given = options.Addresses ?? environment.GetValueOrDefault("DCS_URL");
        if (!string.IsNullOrWhiteSpace(given))
        {
            var ctl = file.Ctl;
            var isTls = options.Insecure || ctl.Insecure || ctl.CaCert is not null || ctl.CertFile is not null;
            // A given address can be a proxy or a name that the certificates lack, so it keeps its scheme unless TLS is required.
            if (ctl.Managed is { Mode: TlsMode.Verified } managed) ctl = ctl with { Managed = managed with { Mode = TlsMode.Offered } };
            return file with
            {
                Ctl = ctl,
                Urls = Addresses(given, isTls),
                Origin = ""
            };
        }

        return file.Urls.IsEmpty && !IsNamed(options) ? Local(file) : file;
    }

    /// <summary>Finds the whole configuration of the node on this machine, in the same order. Files for patronictl alone are skipped.</summary>
    /// <param name="file">The file that the command line names.</param>
    /// <param name="name">The node, in a file for the whole cluster.</param>
    /// <exception cref="CliException">There is no readable configuration, or there are several.</exception>
    public ConfigurationRequest FindNode(string? file, string? name)
    {
        file ??= new[] { environment.GetValueOrDefault("PATRONICTL_CONFIG_FILE"), File.Exists(UserFile) ? UserFile : null }
            .FirstOrDefault(static path => path is not null && !IsForClients(path));
        var request = new ConfigurationRequest { Path = file, Name = name, Environment = environment };
        if (file is not null || environment.ContainsKey("PATRONI_CONFIGURATION") || ConfigurationLoader.Load(request).Configuration is not null)
            return request;

        var agents = local.Agents();
        IReadOnlyList<LocalAgent> nodes = [.. local.Files().Where(static path => !IsForClients(path))
            .Select(path => agents.FirstOrDefault(agent => agent.ConfigFile == path) ?? new(path, environment, request.BaseDirectory))];
        return (nodes.Count > 0 ? nodes : agents) switch
        {
            [var node] => request with
            {
                Path = node.ConfigFile,
                Name = name ?? node.Name,
                Environment = node.Environment.ToImmutableDictionary().SetItems(environment),
                BaseDirectory = node.Directory,
            },
            [] => throw new CliException(local.WhyUnreadable()
                ?? $"No configuration file was given. Use -c FILE. {local.Directory} has no node configuration, "
                    + "and no agent is running as this user."),
            var several => throw new CliException("This machine has several nodes. Select one with -c: "
                + string.Join(", ", several.Select(static node => node.ConfigFile ?? "the environment"))),
        };
    }

    // A file that cannot be read is not skipped, so that its problem is reported.
    private static bool IsForClients(string path) =>
        ConfigurationFiles.Read(path, []) is { } read && (read["raft"] ?? read["postgresql"] ?? read["nodes"]) is null;

    private bool IsNamed(ClientOptions options) => options.ConfigFile is not null || environment.ContainsKey("PATRONICTL_CONFIG_FILE");

    private FoundCluster FromFile(ClientOptions options)
    {
        var path = options.ConfigFile ?? environment.GetValueOrDefault("PATRONICTL_CONFIG_FILE");
        if (path is not null && !File.Exists(path) && !Directory.Exists(path))
        {
            throw new CliException($"Provided config file {path} not existing or no read rights. Check the -c/--config-file parameter");
        }

        path ??= File.Exists(UserFile) ? UserFile : null;
        var found = Read(path, environment, Environment.CurrentDirectory);
        return found.Urls.IsEmpty && path is not null
            ? found with { Origin = $"{path} sets neither restapi.connect_address nor restapi.listen. Use -d http://host:{DefaultPort}." } : found;
    }

    private string UserFile => Path.Combine(
        environment.GetValueOrDefault("XDG_CONFIG_HOME") is { Length: > 0 } xdg ? xdg : Path.Combine(environment.GetValueOrDefault("HOME") ?? "/", ".config"),
        "patroni", "patronictl.yaml");

    private FoundCluster Local(FoundCluster nothing)
    {
        var tried = new List<string> { $"{UserFile} does not exist", "no PATRONI_RESTAPI_* variable is set" };
        var candidates = local.Files().Select(f => Read(f, ImmutableDictionary<string, string>.Empty, Path.GetDirectoryName(f)!)).ToList();
        tried.Add(local.WhyUnreadable()
            ?? (candidates.Count == 0 ? $"{local.Directory} has no configuration file" : $"{local.Directory} has no file with a REST API address"));
        if (candidates.TrueForAll(c => c.Urls.IsEmpty))
        {
            candidates = [.. local.Agents().Select(a => Read(a.ConfigFile, a.Environment, a.Directory))];
            tried.Add("no agent is running as this user");
        }

        candidates.RemoveAll(c => c.Urls.IsEmpty);
        var scopes = candidates.Select(c => c.Scope ?? "").Distinct().ToList();
        return scopes.Count switch
        {
            0 => nothing with { Origin = $"{Advice} The default locations were checked:\n  {string.Join("\n  ", tried)}" },
            1 => candidates[0] with
            {
                Urls = [.. candidates.SelectMany(c => c.Urls).Distinct()],
                Origin = string.Join(", ", candidates.Select(c => c.Origin).Distinct()),
            },
            _ =>
                throw new CliException(
                    "This machine has nodes of several clusters: "
                        + $"{string.Join(", ", candidates.Select(c => $"{c.Scope} ({c.Origin})"))}. Select one with -c."),
        };
    }

    private static FoundCluster Read(string? path, IReadOnlyDictionary<string, string> variables, string directory)
    {
        var (configuration, problems) = ClientConfiguration.Load(path, variables, directory);
        return configuration is null
            ? throw new CliException(string.Join('\n', problems))
            : new(configuration.Scope, configuration.Urls, configuration.Ctl, path ?? "the environment")
            {
                RaftPassword = configuration.RaftPassword,
                RaftTls = configuration.RaftTls,
                PasswordProblem = configuration.PasswordProblem,
            };
    }

    /// <summary>Reads the comma-separated addresses of <c>-d</c>.</summary>
    internal static ImmutableArray<Uri> Addresses(string text, bool isTls) =>
        [.. text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).Select(a => Address(a, isTls))];

    private static Uri Address(string text, bool isTls)
    {
        var full = text.Contains("://", StringComparison.Ordinal) ? text : (isTls ? "https://" : "http://") + text;
        if (!Uri.TryCreate(full, UriKind.Absolute, out var uri) || uri.Host.Length == 0)
        {
            throw new CliException($"'{InputLimits.Brief(text)}' is not a REST API address. Use http://host:{DefaultPort}.", 2);
        }

        if (uri.Scheme is not ("http" or "https"))
        {
            throw new CliException($"'{InputLimits.Brief(text)}' is not a REST API address. This cluster does not use {uri.Scheme}. "
                + $"Use http://host:{DefaultPort}.", 2);
        }

        // Without a port an API's own port is meant, not the one of web servers.
        var hasPort = uri.Authority.EndsWith($":{uri.Port}", StringComparison.Ordinal) || full.EndsWith($":{uri.Port}", StringComparison.Ordinal)
            || full.Contains($":{uri.Port}/", StringComparison.Ordinal);
        return new UriBuilder(uri.Scheme, uri.Host, hasPort ? uri.Port : DefaultPort).Uri;
    }
}
