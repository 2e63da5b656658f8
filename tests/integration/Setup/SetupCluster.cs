using System.Text.RegularExpressions;
using Npgsql;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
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
    public string Api => $"http://127.0.0.1:{ApiPort}";

    public string[] WitnessOptions =>
        ["--name", name, "--address", "127.0.0.1", "--api-port", $"{ApiPort}", "--raft-port", $"{RaftPort}", "--file", File];

    public string[] Options => [.. WitnessOptions, "--port", $"{Port}", "--bin-dir", Product.PostgresBinaries];

    public NodeConfiguration Configuration => ConfigurationLoader.Load(new() { Path = File }).Configuration!;

    public Task<ApiAnswer> GetAsync(string path) => Rest.SendAsync(HttpMethod.Get, Api + path);

    public async Task<bool> StreamsAsync() => (string?)(await GetAsync("/patroni")).Json?["replication_state"] == "streaming";

    /// <summary>Runs SQL as the agent's superuser, or with other credentials.</summary>
    public async Task<string?> SqlAsync(string sql, string? credentials = null)
    {
        credentials ??= $"Username={Configuration.Postgresql!.Superuser.Username};Password={Configuration.Postgresql.Superuser.Password}";
        await using var connection = new NpgsqlConnection($"Host=127.0.0.1;Port={Port};Database=postgres;Pooling=false;{credentials}");
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        return (await command.ExecuteScalarAsync())?.ToString();
    }

    /// <summary>Merges JSON into the configuration file.</summary>
    public void Edit(string json) =>
        System.IO.File.WriteAllText(File, SettingJson.Write(ConfigurationFiles.Read(File, [])!.Merge(SettingJson.ParseObject(json, [])!)));

    /// <summary>Starts the agent, as its service would.</summary>
    public void Start() => Product.StartLogged(root, File + ".log", "run", File).Dispose();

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
internal sealed class SetupCluster
{
    private readonly Dictionary<string, SetupNode> nodes = [];

    public string Root { get; } = CrashWatch.Begin(Directory.CreateTempSubdirectory("j").FullName);

    public SetupNode this[string name] => nodes.TryGetValue(name, out SetupNode? node) ? node : nodes[name] = new(Root, name);

    /// <summary>Runs a scenario. A failure shows the agents' logs.</summary>
    public static async Task RunAsync(Func<SetupCluster, Task> scenario)
    {
        var cluster = new SetupCluster();
        try
        {
            await scenario(cluster);
            CrashWatch.Check(cluster.Root);
        }
        catch (Exception error)
        {
            IEnumerable<string> logs = Directory.EnumerateFiles(cluster.Root, "*.log").Select(log => $"--- {log}\n{Shell.Tail(log, 25)}");
            throw new InvalidOperationException($"{error.Message}\n{string.Join('\n', logs)}", error);
        }
        finally
        {
            foreach (SetupNode node in cluster.nodes.Values) await node.CrashAsync();
            await TestCluster.RemoveAsync(cluster.Root);
        }
    }

    public Task<Printed> TryAsync(params string[] arguments) => Product.RunAsync(Root, arguments, seconds: 240);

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

    /// <summary>Runs <c>init</c>, and returns the token of the printed command.</summary>
    public async Task<string> InitAsync(SetupNode node) => TokenIn(await MustAsync(["init", "main", .. node.Options]));

    public async Task<string> TokenAsync(SetupNode node, params string[] options) => (await MustAsync(["token", "-c", node.File, .. options])).Output.Trim();

    public static string TokenIn(Printed printed) => Assert.Single(Regex.Matches(printed.Output, @"sudo patroni-raft join (\S+)")).Groups[1].Value;
}
