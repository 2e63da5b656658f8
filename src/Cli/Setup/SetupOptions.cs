using System.CommandLine;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;

namespace Patroni.Raft.Cli.Setup;

/// <summary>How <c>init</c> and <c>join</c> start the agent.</summary>
internal enum StartMode
{
    /// <summary>With systemd, or in the background where systemd cannot be used.</summary>
    Service,
    Foreground,
    None,
}

/// <summary>The operator's answers for <c>init</c> and <c>join</c>. A null value is detected or asked for. Paths are absolute.</summary>
internal sealed record SetupChoices(
    string? Name, string? Address, string? BinDirectory, string? DataDirectory, string? RaftDirectory,
    int? Port, int? ApiPort, int? RaftPort, string? File, string? TokenFile, bool StopsExisting, StartMode Start, string? Site = null);

/// <summary>The options that <c>init</c> and <c>join</c> share.</summary>
internal sealed class SetupOptions(string tokenFileDescription)
{
    private readonly Option<string?> name = Text("--name", "NAME", "Name of this node (default: the host name)");
    private readonly Option<string?> address = Text("--address", "HOST", "Address under which the other nodes reach this machine");
    private readonly Option<string?> site = Text("--site", "SITE", "Data center or zone of this node; see docs/topologies.md");
    private readonly Option<string?> binDirectory = Text("--bin-dir", "DIR", "Directory of the PostgreSQL binaries");
    private readonly Option<string?> dataDirectory = Text("--data-dir", "DIR", "Data directory of PostgreSQL");
    private readonly Option<string?> raftDirectory = Text("--raft-dir", "DIR", "Directory of the Raft log");
    private readonly Option<int?> port = Port("--port", "PostgreSQL", NodePlan.DefaultPort);
    private readonly Option<int?> apiPort = Port("--api-port", "the REST API", NodePlan.DefaultApiPort);
    private readonly Option<int?> raftPort = Port("--raft-port", "Raft", NodePlan.DefaultRaftPort);
    private readonly Option<string?> file = Text("--file", "FILE", "Configuration file to write (default: /etc/patroni-raft/CLUSTER_NAME.yml)");
    private readonly Option<string?> tokenFile = Text("--token-file", "FILE", tokenFileDescription);
    private readonly Option<bool> stopExisting = new("--stop-existing")
    { Description = "Stop and disable another PostgreSQL server that uses the port. Its data is kept" };
    private readonly Option<bool> noStart = new("--no-start") { Description = "Prepare the node, but do not start the agent" };
    private readonly Option<bool> foreground = new("--foreground") { Description = "Run the agent in this process, as in a container" };

    /// <summary>The options that a witness has no use for.</summary>
    public Option[] OfPostgres => [binDirectory, dataDirectory, port, stopExisting];

    public void AddTo(Command command)
    {
        foreach (Option option in (Option[])[name, address, site, binDirectory, dataDirectory, raftDirectory, port, apiPort, raftPort, file, tokenFile,
            stopExisting, noStart, foreground])
        {
            command.Options.Add(option);
        }
    }

    /// <exception cref="CliException">The options contradict each other.</exception>
    public SetupChoices Read(ParseResult parsed, ClientOptionSet client)
    {
        if (parsed.GetValue(noStart) && parsed.GetValue(foreground)) throw new CliException("Use either --no-start or --foreground.", 2);
        return new(
            parsed.GetValue(name), parsed.GetValue(address)?.Trim('[', ']'), FullPath(parsed.GetValue(binDirectory)),
            FullPath(parsed.GetValue(dataDirectory)), FullPath(parsed.GetValue(raftDirectory)),
            parsed.GetValue(port), parsed.GetValue(apiPort), parsed.GetValue(raftPort),
            FullPath(parsed.GetValue(file) ?? client.ConfigFile(parsed)), FullPath(parsed.GetValue(tokenFile)), parsed.GetValue(stopExisting),
            parsed.GetValue(noStart) ? StartMode.None : parsed.GetValue(foreground) ? StartMode.Foreground : StartMode.Service, parsed.GetValue(site));
    }

    /// <summary>Refuses options that would have no effect.</summary>
    /// <exception cref="CliException">One of the options was given.</exception>
    public static void Refuse(ParseResult parsed, string context, params Option[] options)
    {
        if (options.FirstOrDefault(option => parsed.GetResult(option) is { Implicit: false }) is { } given)
            throw new CliException($"{given.Name} cannot be used {context}.", 2);
    }

    public static Option<string?> Text(string option, string value, string description)
    {
        var created = new Option<string?>(option) { Description = description, HelpName = value };
        created.Validators.Add(result =>
        {
            if (result.Tokens is [{ Value: var text }] && (string.IsNullOrWhiteSpace(text) || text.Any(char.IsControl)))
                result.AddError($"Invalid value for '{option}': it is empty or contains a control character.");
        });
        return created;
    }

    public static string? FullPath(string? path) => string.IsNullOrEmpty(path) ? null : Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));

    private static Option<int?> Port(string option, string service, int usual)
    {
        Option<int?> created = Values.Integer(option, $"Port of {service} (default: {usual}, or the port that the cluster uses)");
        created.Validators.Add(result =>
        {
            if (result.Tokens is [{ Value: var text }] && int.TryParse(text, out int number) && number is < 1 or > ushort.MaxValue)
                result.AddError($"Invalid value for '{option}': {number} is not a port from 1 to 65535.");
        });
        return created;
    }
}
