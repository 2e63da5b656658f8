using System.Net;
using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Cli.Setup;

/// <summary>The machine that becomes a node: completes the operator's choices with what it finds, and asks where it finds several answers.</summary>
internal sealed partial class Machine(SetupChoices choices, Terminal terminal)
{
    private const string LostAndFound = "lost+found";

    private static readonly Dictionary<string, string> OptionOfKey = new()
    {
        ["name"] = "--name",
        ["restapi.listen"] = "--api-port",
        ["raft.self_addr"] = "--raft-port",
        ["raft.data_dir"] = "--raft-dir",
        ["postgresql.listen"] = "--port",
        ["postgresql.data_dir"] = "--data-dir",
        ["postgresql.bin_dir"] = "--bin-dir",
    };

    public SetupChoices Choices => choices;

    public Terminal Terminal => terminal;

    public AgentUser User { get; } = new();

    public string Name => choices.Name ?? Dns.GetHostName().Split('.')[0];

    public bool CanAsk => terminal.IsInteractive && !Console.IsInputRedirected;

    /// <exception cref="CliException">The name of the cluster cannot be used in paths and in the name of a unit.</exception>
    public string FileOf(string scope) => PlainName().IsMatch(scope)
        ? choices.File ?? $"{AgentService.ConfigurationDirectory}/{scope}.yml"
        : throw new CliException($"'{InputLimits.Brief(scope)}' cannot be used as the name of the cluster. Use up to 50 letters, digits, '-', '_' and '.'.", 2);

    /// <summary>The file of a joining node: the one that an earlier run has written, or one with the name that the members use.</summary>
    /// <exception cref="CliException">The token has an unusable name.</exception>
    public string FileOf(JoinToken token)
    {
        string usual = FileOf(InstanceOf(token.Scope));
        return token.Instance is null || Path.Exists(usual) ? usual : FileOf(token.Instance);
    }

    /// <summary>A scope as the name of a file and of a systemd instance. Patroni allows more characters than <c>init</c> does.</summary>
    public static string InstanceOf(string scope) => OtherCharacter().Replace(scope[..Math.Min(scope.Length, 50)], "_");

    /// <summary>An agent that inherits PATRONI_* variables would use other directories and passwords than the checked ones.</summary>
    /// <exception cref="CliException">A variable sets more than the log or the tags.</exception>
    public static void RefuseVariables()
    {
        foreach ((string name, string value) in ConfigurationRequest.ProcessEnvironment())
        {
            SettingMap settings = EnvironmentVariables.Read(new Dictionary<string, string> { [name] = value }, [], []);
            if (name == "PATRONI_CONFIGURATION" || !settings.Without("log").Without("tags").Entries.IsEmpty)
                throw new CliException($"The variable {name} would override the new configuration file. Unset it, and use this command's options.", 2);
        }
    }

    /// <summary>Asks the operator to choose, unless there is only one answer.</summary>
    /// <exception cref="CliException">There is no terminal to ask on.</exception>
    public string Choose(string situation, string option, IReadOnlyList<string> answers)
    {
        if (answers is [var only]) return only;
        if (!CanAsk) throw new CliException($"{situation}: {string.Join(", ", answers)}. Choose one with {option}.", 2);
        terminal.Output.WriteLine($"{situation} ({option}):");
        foreach ((int index, string answer) in answers.Index()) terminal.Output.WriteLine($"  {index + 1}  {answer}");
        while (true)
        {
            string typed = terminal.Prompt("Choose one", "1").Trim();
            if (answers.Contains(typed)) return typed;
            if (int.TryParse(typed, out int number) && number >= 1 && number <= answers.Count) return answers[number - 1];
            terminal.Output.WriteLine($"Enter a number from 1 to {answers.Count}.");
        }
    }

    /// <summary>Finds PostgreSQL.</summary>
    /// <param name="major">The cluster's major version; null for a new cluster.</param>
    /// <param name="cancellation">Ends the search.</param>
    /// <exception cref="CliException">No suitable version is installed.</exception>
    public async Task<Installation> FindPostgresAsync(int? major, CancellationToken cancellation)
    {
        if (choices.BinDirectory is { } given)
        {
            return await User.RunAsync(() => Installation.ReadAsync(given, cancellation))
                ?? throw new CliException($"--bin-dir: {given}/postgres cannot be run by {User.Name}. Name a directory such as /usr/lib/postgresql/17/bin.", 2);
        }
        IReadOnlyList<Installation> all = await User.RunAsync(() => Installation.FindAsync(cancellation));
        Installation[] suitable = [.. all.Where(one => one.Major == (major ?? one.Major)).DistinctBy(static one => (one.Major, one.Minor))];
        if (suitable.Length == 0)
        {
            throw new CliException((major is null ? "No PostgreSQL server was found" : $"The cluster runs PostgreSQL {major}, which was not found")
                + (all.Count > 0 ? $" (this machine has {string.Join(", ", all.Select(static one => one.Major).Distinct())})" : "")
                + ". Install the server package, or name the directory of its binaries with --bin-dir.");
        }
        string chosen = Choose("Several PostgreSQL versions are installed", "--bin-dir", [.. suitable.Select(static one => one.BinDirectory)]);
        return suitable.First(one => one.BinDirectory == chosen);
    }

    /// <summary>Completes a plan. A file outside /etc/patroni-raft gets its directories beside it.</summary>
    public async Task<NodePlan> PlanAsync(string scope, string file, string address, Installation? postgres, int port, int apiPort, int raftPort)
    {
        string? beside = Path.GetDirectoryName(file) == AgentService.ConfigurationDirectory ? null : Path.ChangeExtension(file, null);
        string raft = choices.RaftDirectory ?? (beside is null ? $"/var/lib/patroni-raft/{Path.GetFileNameWithoutExtension(file)}/raft" : $"{beside}-raft");
        var plan = new NodePlan(scope, Name, address, choices.ApiPort ?? apiPort, choices.RaftPort ?? raftPort, raft, null) { Site = choices.Site };
        if (postgres is null) return plan;
        // Debian's own cluster is VERSION/main.
        string data = choices.DataDirectory ?? (beside is null ? $"{User.Home ?? "/var/lib/postgresql"}/{postgres.Major}/{InstanceOf(scope)}-ha" : $"{beside}-data");
        if (Directory.Exists(Path.Combine(data, LostAndFound)))
            throw new CliException($"{data} contains {LostAndFound}, and PostgreSQL refuses a mount point. Use --data-dir {data}/data.", 2);
        port = choices.Port ?? port;
        return plan with { Postgres = new(port, postgres.BinDirectory, data, await SocketDirectoryAsync(port, data)) };
    }

    /// <summary>Null for the default. Two nodes on one machine can share a port number, but not a Unix socket.</summary>
    private async Task<string?> SocketDirectoryAsync(int port, string data)
    {
        const string Usual = "/run/postgresql";
        string directory = await User.RunAsync(static () => Task.FromResult(HostCalls.MayWrite(Usual))) ? Usual : "/tmp";
        bool isTaken = int.TryParse(DurableFile.TryRead($"{directory}/.s.PGSQL.{port}.lock")?.Split('\n')[0], out int owner)
            && Directory.Exists($"/proc/{owner}") && await FindExistingAsync(port, CancellationToken.None) is null;
        return isTaken ? data + ".agent" : directory == Usual ? null : directory;
    }

    /// <summary>Decides about a server that is in the way. Returns it if it is to be stopped.</summary>
    /// <exception cref="CliException">The server may be in use, and the operator has not allowed the stop.</exception>
    public ExistingServer? AllowStop(ExistingServer? server, int port, string alternatives)
    {
        if (server is null || choices.StopsExisting || server.IsUnused) return server;
        string situation = $"The {server} uses port {port}, and has its data in {server.DataDirectory}.";
        return CanAsk && terminal.Confirm($"{situation} Stop and disable it, and keep its data?")
            ? server
            : throw new CliException($"{situation} Use {alternatives}--stop-existing to stop it and keep its data, or --port to run beside it.", 2);
    }

    public async Task<ExistingServer?> FindExistingAsync(int port, CancellationToken cancellation) =>
        User.IsRoot ? await ExistingServer.FindAsync(port, cancellation) : null;

    /// <summary>Reads the text of a configuration as the agent would, and checks it against this machine.</summary>
    /// <param name="text">The configuration.</param>
    /// <param name="isPostgresPortHeld">Whether a known server holds the PostgreSQL port until the node starts.</param>
    /// <exception cref="CliException">The agent would not start.</exception>
    public async Task<NodeConfiguration> ValidateAsync(string text, bool isPostgresPortHeld)
    {
        var request = new ConfigurationRequest { Environment = new Dictionary<string, string> { ["PATRONI_CONFIGURATION"] = text }, BaseDirectory = "/" };
        (ConfigurationResult result, IReadOnlyList<ConfigurationProblem> problems) = await User.RunAsync(() => Task.FromResult(NodeVerbs.Judge(request,
            node => [.. HostChecks.CheckInUse(node).Where(problem => !isPostgresPortHeld || problem.Path != "postgresql.listen"), .. NodeVerbs.OfFile(node)])));
        return problems.Count == 0 ? result.Configuration! : throw new CliException("The agent could not start on this machine:" + string.Concat(problems.Select(
            static problem => $"\n  {problem.Path}{(OptionOfKey.TryGetValue(problem.Path, out string? option) ? $" ({option})" : "")}: {problem.Message}")));
    }

    /// <summary>Creates the node's directories, and stops the server that is in the way.</summary>
    /// <exception cref="CliException">The agent's user cannot use a directory.</exception>
    public async Task PrepareAsync(NodeConfiguration node, ExistingServer? inTheWay, CancellationToken cancellation)
    {
        foreach (string directory in new[] { node.Raft.DataDirectory, node.Postgresql?.DataDirectory, node.Postgresql?.StateDirectory }.OfType<string>())
        {
            if (MountTable.Host.FindUnmounted(directory) is { } point) throw new CliException($"{point} is not mounted. Mount it, and repeat the command.");
            if (!Directory.Exists(directory) || IsEmpty(directory)) User.CreateDirectory(directory);
            if (!await User.RunAsync(() => Task.FromResult(HostCalls.MayWrite(directory))))
                throw new CliException($"The user {User.Name} cannot write to {directory}. Check the permissions of that directory and of its parents.");
        }
        if (inTheWay is null) return;
        await inTheWay.StopAsync(cancellation);
        terminal.Output.WriteLine($"Stopped and disabled the {inTheWay}. Its data stays in {inTheWay.DataDirectory}.");
    }

    /// <summary>Gets the cluster's CA and a certificate from a member. Null if the cluster has no managed TLS.</summary>
    /// <exception cref="CliException">No member answers.</exception>
    public static async Task<TlsReply?> FetchTlsAsync(NodeConfiguration node, IEnumerable<Uri> members, CancellationToken cancellation)
    {
        TlsAnswer answer = await TlsClient.FetchAsync(node, members, TimeSpan.FromSeconds(15), cancellation);
        if (answer is { Reply: null, IsUnsupported: false })
            throw new CliException($"No member has sent the TLS settings: {answer.Failure}. Start the other agents or add -d http://HOST:PORT, and repeat the command.");
        return answer.Reply?.State is null ? null : answer.Reply;
    }

    /// <summary>Writes the files of managed TLS as the agent's user, or removes the state of an earlier cluster.</summary>
    public Task InstallTlsAsync(NodeConfiguration node, TlsState? state, string? certificate) => User.DoAsync(() =>
    {
        TlsDirectory files = new(node.Raft.DataDirectory);
        if (state is not null) files.Write(state, certificate ?? CertificateIssuer.Issue(state.Signer, TlsSettings.OrderOf(node), DateTimeOffset.UtcNow));
        else DurableFile.Delete(files.StateFile);
        return Task.CompletedTask;
    });

    /// <summary>Creates the Raft log here, so that the agent never decides by itself to form a group.</summary>
    public Task CreateRaftLogAsync(NodeConfiguration node, bool formsGroup) => User.DoAsync(() =>
    {
        try
        {
            RaftDirectory.Create(node.Raft.DataDirectory, RaftAddress.Parse($"{node.Raft.SelfAddress}"), formsGroup);
            return Task.CompletedTask;
        }
        catch (RaftStartException error)
        {
            throw new CliException(error.Message);
        }
    });

    /// <summary>Reads the file of a node that is set up.</summary>
    /// <exception cref="CliException">The file is invalid, or describes another node than the options do.</exception>
    public NodeConfiguration Load(string file, string? scope)
    {
        ConfigurationResult result = User.Load(new() { Path = file, Environment = ConfigurationRequest.ProcessEnvironment() });
        NodeConfiguration node = result.Configuration
            ?? throw new CliException($"{file} exists, and is not changed. Correct it, or move it away:\n  {string.Join("\n  ", result.Problems)}");
        (string Option, object? Wanted, object? Actual)[] settings =
        [
            ("the cluster name", scope, node.Scope), ("--name", choices.Name, node.Name.Value), ("--address", choices.Address, node.Raft.SelfAddress.Host),
            ("--port", choices.Port, node.Postgresql?.Port), ("--api-port", choices.ApiPort, node.RestApi.Listen.Port),
            ("--raft-port", choices.RaftPort, node.Raft.SelfAddress.Port), ("--raft-dir", choices.RaftDirectory, node.Raft.DataDirectory),
            ("--data-dir", choices.DataDirectory, SettingReader.Text(node.Document.Find("postgresql.data_dir"))),
            ("--bin-dir", choices.BinDirectory, SettingReader.Text(node.Document.Find("postgresql.bin_dir"))),
        ];
        foreach ((string option, object? wanted, object? actual) in settings.Where(static one => one.Wanted is not null && !one.Wanted.Equals(one.Actual)))
            throw new CliException($"{file} exists and has {actual ?? "no value"} for {option}, not {wanted}. The file is not changed. Edit it, or choose another --file.");
        return node;
    }

    /// <summary>Whether a directory is missing, empty, or the root of a new file system.</summary>
    public static bool IsEmpty(string directory, string? except = null) => !Path.Exists(directory)
        || (Directory.Exists(directory) && Directory.EnumerateFileSystemEntries(directory).Select(Path.GetFileName)
            .All(name => name == LostAndFound || name == except));

    [GeneratedRegex(@"^[A-Za-z0-9_][A-Za-z0-9_.-]{0,49}\z")]
    private static partial Regex PlainName();

    [GeneratedRegex("^[.-]|[^A-Za-z0-9_.-]")]
    private static partial Regex OtherCharacter();
}
