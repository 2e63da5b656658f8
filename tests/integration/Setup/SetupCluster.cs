using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Npgsql;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>A node that <c>init</c> or <c>join</c> sets up, with its own ports and directories.</summary>
internal sealed class SetupNode(string root, string name)
{
    public string Name => name;
    public int Port { get; } = Ports.Free();
    public int ApiPort { get; } = Ports.Free();
    public int RaftPort { get; } = Ports.Free();
    public string File => Path.Combine(root, name + ".yml");
    public string Data => Path.Combine(root, name + "-data");
    public string RaftDirectory => Path.Combine(root, name + "-raft");
    public string Address { get; private set; } = "127.0.0.1";
    public string Api => $"http://{Address}:{ApiPort}";

    /// <inheritdoc cref="SetupCluster.PostgresBinaries"/>
    public string PostgresBinaries { get; init; } = Product.PostgresBinaries;

    /// <inheritdoc cref="SetupCluster.Prefix"/>
    public string[] Prefix { get; init; } = [];

    public string[] WitnessOptions =>
        ["--name", name, "--address", "127.0.0.1", "--api-port", $"{ApiPort}", "--raft-port", $"{RaftPort}", "--file", File];

    public string[] Options => [.. WitnessOptions, "--port", $"{Port}", "--bin-dir", PostgresBinaries];

    public NodeConfiguration Configuration => ConfigurationLoader.Load(new() { Path = File }).Configuration!;

    public Task<ApiAnswer> GetAsync(string path) => Rest.SendAsync(HttpMethod.Get, Api + path);

    /// <summary>Replaces the request for <c>/primary</c> if the node runs in a network that the test cannot reach.</summary>
    public Func<Task<bool>>? PrimaryProbe { get; set; }

    /// <summary>Each <c>init</c> generates a Raft password, which tells a rebuilt or copied cluster from its original.</summary>
    public WatchedNode AsWatched() => new(name,
        PrimaryProbe ?? (async () => System.IO.File.Exists(File) && (await GetAsync("/primary")).Status == 200),
        () => ConfigurationLoader.Load(new() { Path = File }).Configuration?.Raft.Password ?? name);

    public async Task<bool> StreamsAsync() => (string?)(await GetAsync("/patroni")).Json?["replication_state"] == "streaming";

    /// <summary>Runs SQL as the agent's superuser, or with other credentials.</summary>
    public async Task<string?> SqlAsync(string sql, string? credentials = null)
    {
        credentials ??= $"Username={Configuration.Postgresql!.Superuser.Username};Password={Configuration.Postgresql.Superuser.Password}";
        await using var connection = new NpgsqlConnection($"Host={Address};Port={Port};Database=postgres;Pooling=false;{credentials}");
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        return (await command.ExecuteScalarAsync())?.ToString();
    }

    /// <summary>Merges JSON into the configuration file.</summary>
    public void Edit(string json) =>
        System.IO.File.WriteAllText(File, SettingJson.Write(ConfigurationFiles.Read(File, [])!.Merge(SettingJson.ParseObject(json, [])!)));

    /// <summary>Gives the stopped node another address. Its <c>raft.join</c> keeps the old addresses of the other nodes.</summary>
    public void MoveTo(string address)
    {
        string text = System.IO.File.ReadAllText(File);
        foreach (int port in new[] { Port, ApiPort, RaftPort }) text = text.Replace($"{Address}:{port}", $"{address}:{port}");
        System.IO.File.WriteAllText(File, text);
        Address = address;
    }

    /// <summary>Starts the agent, as its service would.</summary>
    public void Start() => Product.StartLogged(root, File + ".log", Prefix, "run", File).Dispose();

    /// <summary>Stops the agent as its service would, and waits for its exit.</summary>
    public async Task StopAsync()
    {
        foreach (int id in Agents()) ProcessControl.Signal(id, ProcessControl.SigTerm);
        await Wait.UntilAsync($"the agent of {name} to exit", () => Agents().Count == 0);
    }

    /// <summary>Kills the agent, the guard and PostgreSQL.</summary>
    public async Task CrashAsync()
    {
        await Wait.UntilAsync($"the agent of {name} to end", () =>
        {
            List<int> agents = Agents();
            foreach (int id in agents.Concat(ProcessControl.GuardsOf(Data))) ProcessControl.Signal(id, ProcessControl.SigKill);
            return agents.Count == 0;
        });
        ProcessControl.KillAllIn(Data);
    }

    /// <summary>Signals the agent, the guard and PostgreSQL.</summary>
    public void Signal(int signal)
    {
        foreach (int id in Agents().Concat(ProcessControl.GuardsOf(Data)).Concat(ProcessControl.WorkingIn(Data)))
            ProcessControl.Signal(id, signal);
    }

    private List<int> Agents() =>
        ProcessControl.Where(id => System.IO.File.ReadAllText($"/proc/{id}/cmdline").Contains($"\0{File}\0", StringComparison.Ordinal));
}

/// <summary>Machines for <c>init</c> and <c>join</c>. Without systemd, their agents run in the background.</summary>
internal sealed class SetupCluster : JudgedCluster
{
    private readonly ConcurrentDictionary<string, SetupNode> nodes = [];

    /// <summary>The PostgreSQL programs. Set them before a node is used.</summary>
    public string PostgresBinaries { get; set; } = Product.PostgresBinaries;

    /// <summary>A command such as <c>env</c> that starts the product. Set it before a node is used.</summary>
    public string[] Prefix { get; set; } = [];

    public SetupNode this[string name] =>
        nodes.GetOrAdd(name, added => new(Root, added) { PostgresBinaries = PostgresBinaries, Prefix = Prefix });

    protected override IEnumerable<WatchedNode> Watched => nodes.Values.Select(static node => node.AsWatched());

    /// <summary>Runs a scenario on new machines.</summary>
    public static async Task RunAsync(Func<SetupCluster, Task> scenario)
    {
        await using var cluster = new SetupCluster();
        await cluster.RunAsync(() => scenario(cluster));
    }

    public Task<Printed> TryAsync(params string[] arguments)
    {
        string[] command = [.. Prefix, .. Product.Executable, .. arguments];
        return Product.RunProgramAsync(Root, command[0], command[1..], seconds: 240);
    }

    public async Task<Printed> MustAsync(params string[] arguments)
    {
        Printed printed = await TryAsync(arguments);
        Assert.True(printed.ExitCode == 0, $"{arguments[0]}: {printed.Output}{printed.Error}");
        return printed;
    }

    /// <summary>Expects a refusal that mentions a text.</summary>
    public async Task RefusedAsync(string cause, params string[] arguments)
    {
        Printed printed = await TryAsync(arguments);
        Assert.True(printed.ExitCode != 0 && (printed.Output + printed.Error).Contains(cause, StringComparison.Ordinal),
            $"expected a refusal with '{cause}', got {printed.ExitCode}: {printed.Output}{printed.Error}");
    }

    /// <summary>Runs <c>init</c>, and returns the printed token.</summary>
    public async Task<string> InitAsync(SetupNode node) => TokenIn(await MustAsync(["init", "main", .. node.Options]));

    public async Task<string> TokenAsync(SetupNode node, params string[] options) => (await MustAsync(["token", "-c", node.File, .. options])).Output.Trim();

    public static string TokenIn(Printed printed) => Assert.Single(Regex.Matches(printed.Output, @"join1_\S+")).Value;

    protected override Task<string> DescribeAsync() => Task.FromResult(
        string.Join('\n', Directory.EnumerateFiles(Root, "*.log").Select(static log => $"--- {log}\n{Shell.Tail(log, 25)}")));

    protected override async Task EndAsync()
    {
        foreach (SetupNode node in nodes.Values) await node.CrashAsync();
        await RemoveAsync(Root);
    }
}
