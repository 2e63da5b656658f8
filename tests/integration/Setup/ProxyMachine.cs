using System.Diagnostics;
using Npgsql;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>A proxy host without systemd, which runs the files of <c>proxy setup --directory</c>.</summary>
internal sealed class ProxyMachine(SetupCluster cluster) : IDisposable
{
    /// <summary>No certificate has this address before the setup.</summary>
    public const string Address = "127.0.0.9";

    private static readonly string PoolerRoot = Environment.GetEnvironmentVariable("PGBOUNCER_SERVER") ?? "/";
    public static readonly string[] Variables =
    [
        $"PATH={PoolerRoot}/usr/sbin:{Environment.GetEnvironmentVariable("PATH")}",
        $"LD_LIBRARY_PATH={PoolerRoot}/usr/lib/x86_64-linux-gnu:{Environment.GetEnvironmentVariable("LD_LIBRARY_PATH")}",
    ];

    private Process? haproxy, pooler;
    private int reloadedAt;

    public string Directory { get; } = Path.Combine(cluster.Root, "proxy files");
    public int Port { get; } = Ports.Free();
    public int ReplicaPort { get; } = Ports.Free();
    public int StatusPort { get; } = Ports.Free();
    public int PoolerPort { get; } = Ports.Free();

    private string Log => File.ReadAllText($"{cluster.Root}/haproxy.log");

    public string[] Options =>
    [
        "--address", Address, "--port", $"{Port}", "--replica-port", $"{ReplicaPort}", "--status-port", $"{StatusPort}",
        "--pgbouncer-port", $"{PoolerPort}",
    ];

    public Task<Printed> TryAsync(params string[] arguments) => RunAsync("setup", arguments);

    public Task<Printed> TryUpdateAsync() => RunAsync("update", []);

    /// <summary>Runs the command, and starts or reloads both programs.</summary>
    public async Task SetUpAsync(params string[] arguments)
    {
        Printed printed = await TryAsync(arguments);
        Assert.True(printed.ExitCode == 0, $"{printed}");
        await LoadAsync();
    }

    /// <summary>Starts or reloads both programs. HAProxy reads every .cfg file of the directory.</summary>
    public async Task LoadAsync()
    {
        if (haproxy is not null) await ReloadAsync(haproxy.Id);
        haproxy ??= Start("haproxy", "-W", "-db", "-f", Directory);
        pooler ??= Start("pgbouncer", $"{Directory}/pgbouncer.ini");

        string configuration = await File.ReadAllTextAsync($"{Directory}/main.cfg");
        await Wait.UntilAsync("HAProxy with the new configuration", async () =>
            await Rest.SendAsync(HttpMethod.Get, $"http://{Address}:{StatusPort}/ready") is { Status: 200 } ready
            && configuration.Contains($"string {ready.Body} "));
    }

    public Task SignalPoolerAsync(string signal) => Shell.MustAsync("sh", "-c", $"kill -{signal} {pooler!.Id}");

    public Task<Printed> PsqlAsync(int port, string sql, string login = "user=app password=app") => Shell.RunAsync(
        $"{Product.PostgresBinaries}/psql",
        [$"host={Address} port={port} dbname=app sslmode=verify-full sslrootcert={cluster.Root}/ca.crt {login}", "-XAtc", sql]);

    /// <summary>A session of the role app, without a time limit for its statements.</summary>
    public async Task<NpgsqlConnection> OpenAsync(int port)
    {
        var session = new NpgsqlConnection(
            $"Host={Address};Port={port};Database=app;Username=app;Password=app;Pooling=false;Timeout=60;Command Timeout=0");
        await session.OpenAsync();
        return session;
    }

    public Task AwaitAnswerAsync(int port, SetupNode node) => Wait.UntilAsync($"{node.Name} behind port {port}",
        async () => (await PsqlAsync(port, "SHOW port")).Output == $"{node.Port}\n");

    /// <summary>A new worker takes every member for a current replica until its first checks, which it logs.</summary>
    public Task AwaitLogAsync(string text) => Wait.UntilAsync($"'{text}' in HAProxy's log", () => Log[reloadedAt..].Contains(text));

    public void Dispose()
    {
        foreach (Process process in new[] { haproxy, pooler }.OfType<Process>())
        {
            process.Kill(entireProcessTree: true);
            process.Dispose();
        }
    }

    private Task<Printed> RunAsync(string verb, string[] arguments) => Product.RunProgramAsync(
        cluster.Root, "env", [.. Variables, .. Product.Executable, "proxy", verb, "--directory", Directory, .. arguments]);

    private async Task ReloadAsync(int master)
    {
        reloadedAt = Log.Length;
        await Shell.MustAsync("sh", "-c", $"kill -USR2 {master} && kill -HUP {pooler!.Id}");
        await AwaitLogAsync("Loading success");
    }

    private Process Start(params string[] command) =>
        Product.StartProgramLogged(cluster.Root, $"{cluster.Root}/{command[0]}.log", ["env", .. Variables, .. command]);
}
