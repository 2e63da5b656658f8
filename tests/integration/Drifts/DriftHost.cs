using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Drifts;

/// <summary>A node with its own programs, mounts and clock, so that a drift reaches nothing outside the test's cluster.</summary>
internal sealed class DriftHost(string root, SetupNode node) : IDisposable
{
    private readonly MountNamespace mounts = new();
    private readonly int sparePort = Ports.Free();
    private string[] passwords = [];

    public SetupNode Node => node;

    public string Name => node.Name;

    private string Home => Path.Combine(root, Name);

    private string[] Prefix =>
    [
        .. mounts.Prefix, "env", $"PATH={Home}/bin:{Environment.GetEnvironmentVariable("PATH")}", $"RUNTIME_DIRECTORY={Home}/run",
    ];

    /// <summary>Prepares the machine, runs <c>init</c> or <c>join</c>, and starts the agent.</summary>
    public async Task SetUpAsync(string command)
    {
        static string Made(string directory) => Directory.CreateDirectory(directory).FullName;

        await mounts.MountAsync(Made($"{root}/storage"), Made($"{root}/repository"));
        await mounts.MountAsync(Made($"{Home}/volume"), Made($"{root}/tablespace"));
        await RunAsync("prepare_host", $"product {command} --no-start {string.Join(' ', node.WitnessOptions)} --port $PORT --bin-dir $BIN");
        node.Edit($$"""
            { "pooler": { "pause_timeout": 60, "resume_timeout": 120 }, "postgresql": { "parameters": {
                "shared_buffers": "16MB", "shared_preload_libraries": "auto_explain", "unix_socket_directories": "{{Home}}/sockets",
                "logging_collector": "on", "log_directory": "{{Home}}/log/postgresql", "ssl_ca_file": "{{Home}}/clients.crt"
            } } }
            """);
        var postgres = node.Configuration.Postgresql!;
        passwords =
        [
            $"SUPERUSER_PASSWORD={postgres.Superuser.Password}", $"REPLICATION_PASSWORD={postgres.Replication.Password}",
            $"REWIND_PASSWORD={postgres.Rewind!.Password}",
        ];
        Start();
    }

    public void Start() => Product.StartLogged(root, node.File + ".log", [.. Prefix, $"LD_PRELOAD={Home}/clock.so"], "run", node.File).Dispose();

    /// <summary>Runs steps of the catalog, which must succeed.</summary>
    public async Task RunAsync(params IEnumerable<string> steps)
    {
        foreach (string step in steps)
        {
            switch (step.Replace("$ROOT", root).Replace("$HOST", Home).Split(' '))
            {
                case ["@mount", var volume, var point]:
                    await mounts.MountAsync(volume, point);
                    break;
                case ["@unmount", var point]:
                    await mounts.UnmountAsync(point);
                    break;
                case ["@stop"]:
                    await node.StopAsync();
                    break;
                case ["@start"]:
                    Start();
                    await Wait.UntilAsync($"the API of {Name}", async () => (await node.GetAsync("/liveness")).Status != 0);
                    break;
                default:
                    Printed printed = await TryAsync(step);
                    Assert.True(printed.ExitCode == 0, $"{step} on {Name}: {printed}");
                    break;
            }
        }
    }

    public Task UntilAsync(string condition) =>
        Wait.UntilAsync($"{condition} on {Name}", async () => (await TryAsync(condition)).ExitCode == 0);

    public Task<Printed> TryAsync(string script) => Product.RunProgramAsync(root, "env",
    [
        .. Prefix, .. passwords, $"ROOT={root}", $"NAME={Name}", $"PORT={node.Port}",
        $"SPARE_PORT={sparePort}", $"PRODUCT={Product.Program}", $"PG_BIN_DIR={Product.PostgresBinaries}",
        "bash", "-euc", $". \"$0\"; {script}", Path.Combine(Drift.Folder, "host.sh"),
    ], seconds: 240);

    public void Dispose() => mounts.Dispose();
}
