using System.Diagnostics;
using System.Text.Json.Nodes;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Isolation;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>One node of a sandbox: its ports, its agent and its logs.</summary>
internal sealed class SandboxNode(string name, SandboxDirectory directory, RelayNetwork network, HttpClient http, string password)
    : IWorkloadNode, IDisposable
{
    public const string WorkloadDatabase = "sandbox_workload";

    private readonly int raftPort = network.Reserve(), apiPort = network.Reserve();
    private Process? agent;

    public string Name => name;

    public string? Site { get; init; }

    public int PostgresPort { get; } = network.Reserve();

    public string ApiUrl => $"http://127.0.0.1:{apiPort}";

    public MarkedProcesses Processes => directory.ProcessesOf(name);

    public bool HasAgent => agent is { HasExited: false };

    public string WorkloadConnectionString => ConnectionString(WorkloadDatabase);

    public string AgentLog => $"{directory.Cluster}/{name}.log";

    public string PostgresLog => $"{directory.DataOf(name)}.agent/postgresql.log";

    public string ConnectionString(string database) =>
        $"Host=127.0.0.1;Port={PostgresPort};Username=postgres;Password={password};Database={database};Application Name=sandbox;Pooling=false;"
        + "SSL Mode=Disable;GSS Encryption Mode=Disable;Server Compatibility Mode=NoTypeLoading;Timeout=3;Command Timeout=20;Cancellation Timeout=-1;"
        // The workload's refused writes would flood the logs of the standbys, and the user's timeouts are not meant for the workload.
        + "Options=-c log_min_messages=fatal -c statement_timeout=0";

    /// <summary>The node's section of the cluster file.</summary>
    public JsonObject Section(bool isRelayed)
    {
        string Advertised(int port) => $"127.0.0.1:{(isRelayed ? network.Relay(name, port) : port)}";
        JsonObject section = new()
        {
            ["restapi"] = new JsonObject { ["listen"] = $"127.0.0.1:{apiPort}", ["connect_address"] = Advertised(apiPort) },
            ["raft"] = new JsonObject
            {
                ["bind_addr"] = $"127.0.0.1:{raftPort}", ["self_addr"] = Advertised(raftPort), ["data_dir"] = $"{directory.Of(name)}/raft",
            },
            ["postgresql"] = new JsonObject
            {
                ["listen"] = $"127.0.0.1:{PostgresPort}", ["connect_address"] = Advertised(PostgresPort),
                ["data_dir"] = directory.DataOf(name), ["pgpass"] = $"{directory.Of(name)}/pgpass",
                ["parameters"] = new JsonObject { ["unix_socket_directories"] = directory.RuntimeOf(name) },
            },
        };
        if (Site is not null) section["site"] = Site;
        return section;
    }

    public void StartAgent()
    {
        directory.Account.Act(() => Directory.CreateDirectory(directory.RuntimeOf(name)));
        var start = new ProcessStartInfo("/bin/sh",
            ["-c", "exec \"$@\" </dev/null >>\"$0\" 2>&1", AgentLog, .. SandboxHelper.Self, "run", directory.ClusterFile, "--name", name])
        { WorkingDirectory = directory.Of(name), UserName = directory.Account.Name };
        // Variables such as PATRONI_*, PG* and NOTIFY_SOCKET would connect the node to something outside the sandbox.
        foreach (string variable in start.Environment.Keys.Where(static variable => !IsInherited(variable)).ToList()) start.Environment.Remove(variable);
        start.Environment["HOME"] = start.Environment["TMPDIR"] = directory.Of(name);
        start.Environment["RUNTIME_DIRECTORY"] = directory.RuntimeOf(name);
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        agent?.Dispose();
        agent = Processes.Start(start);
    }

    public void KillAgent() => _ = Processes.Kill(agent!.Id);

    /// <summary>False if PostgreSQL is not running.</summary>
    public bool KillPostmaster() => directory.Account.Act(() => PostmasterPidFile.Read(directory.DataOf(name))) is { } file && Processes.Kill(file.Pid);

    public void Crash() => directory.Crash(name);

    public int CountCancelledCommits() => directory.Account.Act(() => CancelledCommits.Count(directory.DataOf(name), PostgresLog)) ?? 0;

    public string LogTail() =>
        $"--- {name}\n{string.Join('\n', directory.Account.Act(() => DurableFile.Tail(AgentLog, 8192)).TrimEnd().Split('\n').TakeLast(8))}";

    public async Task<bool> IsPrimaryAsync() => await GetAsync("/primary") is not null;

    /// <summary>The body of a successful response, or null.</summary>
    public async Task<string?> GetAsync(string path)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(2));
        try
        {
            using HttpResponseMessage response = await http.GetAsync(ApiUrl + path, limit.Token);
            return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync(limit.Token) : null;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException or System.Net.Sockets.SocketException)
        {
            return null;
        }
    }

    public void Dispose() => agent?.Dispose();

    private static bool IsInherited(string variable) =>
        variable is "PATH" or "TZ" or "LD_LIBRARY_PATH" || variable.StartsWith("DOTNET_", StringComparison.Ordinal);
}
