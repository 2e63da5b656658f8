using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Whether this machine has what the configuration names; looks, and changes nothing.</summary>
public static class HostChecks
{
    /// <summary>Missing programs, unreadable certificate files, and what only a first start must not have, each with its key.</summary>
    public static IReadOnlyList<ConfigurationProblem> Check(NodeConfiguration node)
    {
        var problems = new List<ConfigurationProblem>();
        Programs(node, problems);
        var files = new (string Path, string? File)[]
        {
            ("restapi.certfile", node.RestApi.CertFile), ("restapi.keyfile", node.RestApi.KeyFile), ("restapi.cafile", node.RestApi.CaFile),
            ("ctl.cacert", node.Document.Find("ctl.cacert") is null ? null : node.Ctl.CaCert), ("ctl.certfile", node.Ctl.CertFile),
            ("ctl.keyfile", node.Ctl.KeyFile),
            ("raft.tls.certfile", node.Raft.Tls?.CertFile), ("raft.tls.keyfile", node.Raft.Tls?.KeyFile), ("raft.tls.cafile", node.Raft.Tls?.CaFile),
            ("postgresql.custom_conf", node.Postgresql?.CustomConf),
        };
        // initdb and pg_basebackup want an empty directory.
        if (node.Log.Directory is { } logs && node.Postgresql is { DataDirectory: var data } && IsWithin(logs, data)
            && !DataDirectory.HasCluster(data))
        {
            Add(node, problems, "log.dir", $"{logs} is inside postgresql.data_dir, which must be empty for the first start: choose a directory outside {data}");
        }

        foreach (var (path, file) in files)
        {
            if (file is not null && Unreadable(file) is { } why)
            {
                Add(node, problems, path, $"{file} {why}");
            }
        }

        problems.AddRange(CheckInterface(node));
        problems.AddRange(TimingCheck.OfFirstStart(node));
        return problems;
    }

    /// <summary>Whether the interface of the addresses that follow the primary is there.</summary>
    public static IReadOnlyList<ConfigurationProblem> CheckInterface(NodeConfiguration node)
    {
        var problems = new List<ConfigurationProblem>();
        if (!node.Vip.Addresses.IsEmpty && HostNetwork.WhyNoInterface(node.Vip.Interface) is { } absent)
        {
            Add(node, problems, "vip.interface", absent);
        }

        return problems;
    }

    /// <summary>What a process lacks that is about to run the node: whoever only checks the configuration may be somebody else.</summary>
    public static IReadOnlyList<ConfigurationProblem> CheckRights(NodeConfiguration node)
    {
        var problems = new List<ConfigurationProblem>();
        if (!node.Vip.Addresses.IsEmpty && !HostNetwork.HasRights)
        {
            Add(node, problems, "vip.addresses",
                "cannot be assigned: the agent needs CAP_NET_ADMIN and CAP_NET_RAW; the drop-in vip.conf grants both to the systemd unit (see docs/connecting.md)");
        }

        // Without their logs the first members would form a new group below the mount point.
        string raft = node.Raft.DataDirectory;
        if (MountTable.Host.FindUnmounted(raft) is { } point && !(Directory.Exists(raft) && Directory.EnumerateFiles(raft).Any()))
        {
            Add(node, problems, "raft.data_dir", $"{point} is not mounted: mount it, or remove its line from {MountTable.Host.ConfiguredFile}");
        }

        return problems;
    }

    /// <summary>
    /// Ports of a node about to start that another process holds, and a data directory that another agent uses. Asked before anything is written: a new node
    /// would otherwise join its group first and fail then. PostgreSQL's port is asked for only while there is no data: a PostgreSQL that runs already is taken
    /// over, and a member of a running cluster stays a voter and says why its PostgreSQL does not start.
    /// </summary>
    public static IReadOnlyList<ConfigurationProblem> CheckInUse(NodeConfiguration node)
    {
        var problems = new List<ConfigurationProblem>();
        List<(string Path, HostPort At)> ports =
            [("restapi.listen", node.RestApi.Listen),
                (node.Document.Find("raft.bind_addr") is null ? "raft.self_addr" : "raft.bind_addr", node.Raft.BindAddress)];
        if (node.Postgresql is { } local && !DataDirectory.HasCluster(local.DataDirectory))
        {
            ports.AddRange(local.ListenHosts.Select(host => ("postgresql.listen", new HostPort(host, local.Port))));
        }

        if (node.Postgresql is { } used && AgentLock.WhoHas(used.DataDirectory) is { } who)
        {
            Add(node, problems, "postgresql.data_dir", who);
        }

        foreach (var (path, at) in ports)
        {
            if (Taken(at) is { } why)
            {
                Add(node, problems, path, $"cannot listen on {at}: {why}");
            }
        }

        return problems;
    }

    /// <summary>A directory for the log that cannot be written. A node that runs goes on without it, and tells that where the log goes instead.</summary>
    public static IReadOnlyList<ConfigurationProblem> CheckLog(NodeConfiguration node)
    {
        var problems = new List<ConfigurationProblem>();
        if (node.Log.Directory is { } directory && DirectoryAccess.WhyNotWritten(directory) is { } why)
        {
            Add(node, problems, "log.dir", why);
        }

        return problems;
    }

    /// <summary>The guard would take an agent that runs in the data directory for a process of PostgreSQL, and fence it.</summary>
    public static IReadOnlyList<ConfigurationProblem> CheckWorkingDirectory(NodeConfiguration node) =>
        node.Postgresql is { DataDirectory: var data } && new DirectoryInfo("/proc/self/cwd").LinkTarget == data.TrimEnd('/')
            ? [node.ProblemAt("postgresql.data_dir", $"{data} is the working directory: start the agent from another directory",
                ConfigurationProblemKind.Conflict)]
            : [];

    /// <summary>Whether the node has no Raft state yet; false when its directory cannot be read.</summary>
    public static bool IsFirstStart(NodeConfiguration node)
    {
        try
        {
            return Directory.EnumerateFileSystemEntries(node.Raft.DataDirectory)
                .All(static entry => Path.GetFileName(entry) is "lost+found" or "lock" or TlsDirectory.Name);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e is DirectoryNotFoundException;
        }
    }

    /// <summary>Whether a path is a directory, or lies somewhere below it; both absolute.</summary>
    internal static bool IsWithin(string path, string directory) =>
        (path.TrimEnd('/') + "/").StartsWith(directory.TrimEnd('/') + "/", StringComparison.Ordinal);

    private static string? Taken(HostPort at)
    {
        var address = at.IsWildcard ? IPAddress.Any : IPAddress.TryParse(at.Host, out var parsed) ? parsed : null;
        if (address is null)
        {
            return null; // A name; whoever listens resolves it, and reports what is wrong.
        }

        try
        {
            using var probe = new TcpListener(address, at.Port);
            probe.Start();
            return null;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode switch
            {
                SocketError.AddressAlreadyInUse => "another process uses that port",
                SocketError.AddressNotAvailable => "this machine does not have that address; correct the address",
                SocketError.AccessDenied => "Permission denied; use a port above 1023",
                _ => e.Message, // The operating system's own text.
            };
        }
    }

    private static void Programs(NodeConfiguration node, List<ConfigurationProblem> problems)
    {
        if (node.Postgresql is not { } local)
        {
            return;
        }

        if (KernelSupport.Problem is { } unsupported)
        {
            Add(node, problems, "postgresql", unsupported);
        }

        if (local.BinDirectory is { } directory && !Directory.Exists(directory))
        {
            Add(node, problems, "postgresql.bin_dir", $"{directory} does not exist");
            return;
        }

        var missing = ServerBinaries.FindMissing(AgentSettings.ForPostgres(node, DynamicConfiguration.Default));
        if (missing.Count > 0)
        {
            Add(node, problems, "postgresql.bin_dir", $"these programs are missing or not executable: {string.Join(", ", missing)}"
                + (local.BinDirectory is null ? "; set bin_dir to the directory of the PostgreSQL binaries (PATH was searched)" : ""));
        }
    }

    private static string? Unreadable(string file)
    {
        try
        {
            using var opened = File.OpenRead(file);
            return null;
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return "does not exist";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "cannot be read: " + ErrorText.OfFileAccess(e);
        }
    }

    private static void Add(NodeConfiguration node, List<ConfigurationProblem> problems, string path, string message) =>
        problems.Add(node.ProblemAt(path, message, ConfigurationProblemKind.OutOfRange));
}
