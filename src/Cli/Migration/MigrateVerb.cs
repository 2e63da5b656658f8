using System.CommandLine;
using System.Net.Sockets;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Migration;

/// <summary>
/// <c>migrate</c>: the configuration of a node that comes from Patroni, and what becomes of its settings; and what is to be done when it has gone back.
/// </summary>
internal static class MigrateVerb
{
    /// <summary>Where the unit file looks for configurations, and where it lets the agent write.</summary>
    private const string Configurations = AgentService.ConfigurationDirectory, States = "/var/lib/patroni-raft";

    private static readonly TimeSpan ConnectLimit = TimeSpan.FromSeconds(2);

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var check = new Option<string?>("--check")
        {
            Description =
            "Check this Patroni configuration file and write a converted copy", HelpName = "FILE"
        };
        var dynamic = new Option<string?>("--dcs")
        {
            Description =
            "File with the output of 'patronictl show-config' (default: query the running cluster)", HelpName = "FILE"
        };
        var output = new Option<string?>("--output", "-o")
        {
            Description =
            $"Path of the converted file, which must not exist (default: {Configurations}/SCOPE.yml)", HelpName = "FILE"
        };
        var leave = new Option<string?>("--leave")
        {
            Description = "After a return to Patroni: stop the guard and set aside the Raft log of the node that FILE "
            + "configures", HelpName = "FILE"
        };
        var export = new Option<int?>("--export-for")
        {
            Description = "For a return to Patroni: print the dynamic configuration as this major version of Patroni reads it",
            HelpName = "VERSION",
        };
        var retire = new Option<string?>("--retire-unit")
        {
            Description = "When the agent of FILE runs: keep PostgreSQL's own systemd unit from starting or stopping the server",
            HelpName = "FILE",
        };
        var command = new Command("migrate",
            "Convert a Patroni configuration, or clean up after a return to Patroni")
            { check, dynamic, output, retire, export, leave };
        command.SetAction((parsed, stop) => (parsed.GetValue(check), parsed.GetValue(export), parsed.GetValue(leave), parsed.GetValue(retire)) switch
        {
            ({ } file, null, null, null) =>
                CheckAsync(file, parsed.GetValue(dynamic), parsed.GetValue(output), () => client.Open(parsed, file), terminal, stop),
            (null, { } major, null, null) => ExportAsync(major, () => client.Open(parsed), terminal, stop),
            (null, null, { } file, null) => LeaveAsync(file, terminal, stop),
            (null, null, null, { } file) => RetireAsync(file, terminal, stop),
            _ => throw new CliException("Use one of --check FILE, --retire-unit FILE, --export-for VERSION and --leave FILE.", 2),
        });
        root.Subcommands.Add(command);
    }

    private static async Task<int> ExportAsync(int major, Func<ClusterClient> open, Terminal terminal, CancellationToken cancellation)
    {
        if (major < 1) throw new CliException("--export-for needs a major version of Patroni, such as 4.", 2);
        using ClusterClient cluster = open();
        SettingMap settings = await cluster.ConfigAsync(cancellation);
        ClusterState state = ReplicatedState.Parse((await cluster.Api.GetAsync("/state", cancellation)).Body);
        terminal.Output.Write(YamlText.Block(PatroniExport.Of(state with { Config = new(SettingJson.Write(settings), 0) }, major)));
        return 0;
    }

    private static async Task<int> CheckAsync(string file, string? dynamicFile, string? target, Func<ClusterClient> open, Terminal terminal,
        CancellationToken cancellation)
    {
        SettingMap old = Read(file);
        SettingMap? dynamic = dynamicFile is null ? null : Read(dynamicFile);
        var variables = ConfigurationRequest.ProcessEnvironment();
        SettingMap environment = EnvironmentVariables.Read(variables, new List<ConfigurationProblem>(), new List<string>());
        SettingMap merged = old.Merge(environment);
        string scope = SettingReader.Text(merged["scope"]) ?? throw new CliException(
            $"The cluster name is missing. Set 'scope' in {file}, or set PATRONI_SCOPE.");
        target ??= Path.Combine(Configurations, Machine.InstanceOf(scope) + ".yml");
        if (Path.Exists(target)) throw new CliException(
            $"{target} already exists. Remove the file, or choose another path with --output.");

        (IReadOnlyList<string>? others, dynamic, bool isBefore4, string? silence) =
            await AskAsync(open, scope, SettingReader.Text(merged["name"]), dynamic, cancellation);
        string instance = Path.GetFileNameWithoutExtension(target);
        SettingMap section = StoreExchange.SectionOf(old, environment, others, $"{States}/{instance}/raft");
        string text = StoreExchange.Exchange(Directory.Exists(file) ? null : await File.ReadAllTextAsync(file, cancellation), old, section);
        ConfigurationRequest request = new() { Path = target, Environment = variables };
        IReadOnlyList<string> changes = Conversion.Write(request, text, environment);

        var (read, problems) = NodeVerbs.Judge(request, NodeVerbs.OfFile);
        // What the cluster began with one day says nothing about it now.
        string[] notices = [.. read.Notices.Where(notice => dynamic is null || !LocalNotices.IsAboutFirstConfiguration(notice)), .. changes];
        var report = MigrationReport.OfFile(old, Read(target), problems, notices, isBefore4);
        if (dynamic is not null) report = report.And(MigrationReport.OfDynamic(dynamic, isBefore4));

        string stores = string.Join("', '", StoreExchange.StoresOf(old));
        terminal.Output.WriteLine(
            $"Wrote {target}: "
                + $"a copy of {file} with {(stores.Length == 0 ? "a new 'raft' section" : $"'raft' in place of '{stores}'")}.");
        terminal.Output.Write(report.Render());
        PatroniUnit? patroni = await PatroniUnit.FindAsync(file, cancellation);
        string path = Path.GetFullPath(target);
        terminal.Output.Write(TakeoverCommands.Render(patroni, AgentService.UnitOf(path), path));
        if (patroni is { StopsPostgres: true })
        {
            terminal.Error.WriteLine($"Warning: Stopping {patroni.Name} would also stop PostgreSQL. "
                + $"First set KillMode=process with 'systemctl edit {patroni.Name}'.");
        }
        foreach (string note in VariableNotes.Of(old, variables)) terminal.Error.WriteLine($"Note: {note}");
        foreach (string warning in read.Configuration is { } node ? LastingWarnings.Of(node) : [])
            terminal.Error.WriteLine($"Warning: {warning}");
        if (silence is not null) terminal.Error.WriteLine($"Note: {silence}");
        if (report.Refused.Count == 0) return 0;
        terminal.Error.WriteLine(
            $"Error: {report.Refused.Count} {(report.Refused.Count == 1 ? "setting" : "settings")} must be corrected. "
                + $"Then run: patroni-raft --validate-config {target} -i");
        return 1;
    }

    /// <summary>Needs a running agent, because Patroni's own unit would count as a unit of the server while it is active.</summary>
    private static async Task<int> RetireAsync(string file, Terminal terminal, CancellationToken cancellation)
    {
        var user = new AgentUser();
        ConfigurationResult read = user.Load(new() { Path = file, Environment = ConfigurationRequest.ProcessEnvironment() });
        NodeConfiguration node = read.Configuration ?? throw new CliException(string.Join('\n', read.Problems));
        if (node.Postgresql is not { } local) throw new CliException($"{node.Name} is a witness, which has no PostgreSQL.", 2);
        if (!user.Run(() => RaftDirectory.IsInUse(node.Raft.DataDirectory)))
            throw new CliException($"The agent of {node.Name} is not running. Stop Patroni, start the agent, and repeat the command.");
        await new OldUnits(user, local.DataDirectory, local.ConfigDirectory, isMigrated: true).RetireAsync(terminal, cancellation);
        if (user.IsRoot && ExistingServer.OfDebian(local.DataDirectory, local.ConfigDirectory) is { } server)
            await server.DisableAsync(isAdopted: true, cancellation);
        terminal.Output.WriteLine("PostgreSQL has no systemd unit of its own that can start or stop it.");
        return 0;
    }

    /// <summary>Patroni manages PostgreSQL again. Only a node that has forgotten its group may come over once more.</summary>
    private static async Task<int> LeaveAsync(string file, Terminal terminal, CancellationToken cancellation)
    {
        var request = new ConfigurationRequest { Path = file, Environment = ConfigurationRequest.ProcessEnvironment() };
        var read = ConfigurationLoader.Load(request);
        NodeConfiguration node = read.Configuration ?? throw new CliException(string.Join('\n', read.Problems));
        string log = node.Raft.DataDirectory, aside = $"{log}.left-{DateTime.UtcNow:yyyyMMddTHHmmss}";
        try
        {
            string? refusal = RaftDirectory.IsInUse(log) ? $"The agent of {node.Name} is still running. Pause the cluster, then stop the agent"
                : await WhyNeededAsync(node, ClientConfiguration.Load(file, request.Environment, Environment.CurrentDirectory).Configuration!, cancellation)
                ?? (node.Postgresql is { } local ? Departure.Leave(local.DataDirectory, local.ConfigDirectory) : null);
            if (refusal is not null) throw new CliException($"{refusal}. Nothing was changed.");
            if (Directory.Exists(log)) Directory.Move(log, aside);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CliException(
                $"The cleanup failed: {ErrorText.Of(e)}. Do not start the agent. Fix the cause, then run this command again.");
        }

        terminal.Output.WriteLine($"{node.Name} has left its Raft group. PostgreSQL was not stopped, and no longer has a guard."
            + (Directory.Exists(aside) ? $" The Raft log was moved to {aside} and can be deleted." : ""));
        return 0;
    }

    /// <summary>
    /// Why the node may not forget its group yet; null when it may. A group that goes on may elect another primary, and a voter that forgot its votes could
    /// give them twice. A PostgreSQL that runs needs somebody who ends it when Patroni's cluster goes on elsewhere: Patroni's agent, which answers where this
    /// node's did.
    /// </summary>
    private static async Task<string?> WhyNeededAsync(NodeConfiguration node, ClientConfiguration client, CancellationToken cancellation)
    {
        bool[] answers = await Task.WhenAll(node.Raft.Partners.Select(partner => ListensAsync(partner, cancellation)));
        if (Array.IndexOf(answers, true) is var first and >= 0)
            return $"The agent at {node.Raft.Partners[first]} is still running. Pause the cluster, then stop all agents";
        if (node.Postgresql is not { } local || InstanceProcesses.Scan(local.DataDirectory).IsEmpty) return null;
        Uri own = client.Urls[0];
        using var api = new ApiClient([own], client.Ctl, insecure: false, node.Source);
        return await api.TryReadAsync<StatusResponse>(own, "/patroni", cancellation) is { Patroni: not null, Raft: null }
            ? null
            : $"PostgreSQL is running, but Patroni does not respond at {own}. Start Patroni first";
    }

    private static async Task<bool> ListensAsync(HostPort address, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(ConnectLimit);
        try
        {
            using var client = new TcpClient();
            await client.ConnectAsync(address.Host, address.Port, limit.Token);
            return true;
        }
        catch (Exception e) when (e is SocketException || (e is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            return false;
        }
    }

    /// <summary>Asks the running cluster, which knows its nodes and its dynamic configuration best. One that does not answer is no obstacle.</summary>
    /// <returns>
    /// Hosts of the other nodes, the dynamic configuration, whether Patroni is of a version before 4 as far as anybody knows, and what a human has to do where
    /// nobody answered.
    /// </returns>
    private static async Task<(IReadOnlyList<string>? Others, SettingMap? Dynamic, bool IsBefore4, string? Silence)> AskAsync(
        Func<ClusterClient> open, string scope, string? self, SettingMap? dynamic, CancellationToken cancellation)
    {
        try
        {
            using ClusterClient cluster = open();
            ClusterView view = await cluster.ReadAsync(cancellation);
            ClusterClient.CheckName(scope, view);
            string[] others = [.. view.All.Where(member => ClusterView.Name(member) != self).Select(ClusterView.Api).OfType<Uri>()
                .Select(static api => api.DnsSafeHost)];
            var status = (await cluster.Api.GetAsync("/patroni", cancellation)).As<StatusResponse>();
            bool isNew = Version.TryParse(status?.Patroni?.Version, out Version? version) && version.Major >= 4;
            return (others, dynamic ?? await cluster.ConfigAsync(cancellation), !isNew, null);
        }
        catch (CliException silent)
        {
            return (null, dynamic, true,
                "Could not read the member "
                    + $"list{(dynamic is null ? " and the dynamic configuration (use --dcs FILE)" : "")} from the running "
                    + $"cluster. {silent.Message}");
        }
    }

    private static SettingMap Read(string file)
    {
        var problems = new List<ConfigurationProblem>();
        return ConfigurationFiles.Read(file, problems) ?? throw new CliException(string.Join('\n', problems));
    }
}
