using System.CommandLine;
using System.CommandLine.Parsing;
using System.Security.Cryptography;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Sandbox.Cluster;
using Patroni.Raft.Cli.Sandbox.Faults;
using Patroni.Raft.Postgres.Processes;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Sandbox;

/// <summary><c>sandbox</c>: a temporary cluster on this machine, and failover tests with it.</summary>
internal sealed class SandboxVerb
{
    public const string Name = "sandbox";
    public const int RunFailed = 1, InvalidArguments = 2, CannotRun = 3, Interrupted = 130;
    private const int MostFaults = 1000;

    private readonly Option<string?> config = Text("--config", "FILE", "Dynamic configuration of the cluster, as printed by show-config");
    private readonly Option<string?> binDirectory =
        Text("--bin-dir", "DIR", "Directory of the PostgreSQL binaries. The default is PATH, then the newest installed version");
    private readonly Option<string?> transport = Text("--transport", "", "Network protocol for Raft (default: tcp)").OneOf("tcp", "http");
    private readonly Option<string?> sites = Text("--sites", "SITE,SITE,SITE", "Sites of the three nodes. The random faults then include site-lost and link-cut");
    private readonly Option<int?> port = Number("--port", "Port that follows the primary (default: a free port)");
    private readonly Option<string?> listen = Text("--listen", "ADDRESS", "IP address of that port (default: 127.0.0.1)");
    private readonly Option<int?> runs = Number("--runs", "Number of runs, each on a new cluster (default: 1)");
    private readonly Option<long?> seed = new("--seed")
    { Description = "Seed of the first run's schedule (default: random)", HelpName = "N", CustomParser = r => Values.WholeNumber<uint>("--seed")(r) };
    private readonly Option<int?> faults = Number("--faults", "Number of faults per run (default: 3)");
    private readonly Option<string?> only = Text("--only", "FAULT,...", $"Choose only from these faults: {string.Join(", ", Fault.Names)}");
    private readonly Option<string?> add =
        Text("--add", "FAULT,...", "Add these faults to the random ones of every run, such as lost-ack,blackhole");
    private readonly Option<string?> schedule = Text("--schedule", "SCHEDULE", "Inject exactly these faults, as FAULT[:DELAY[:DURATION]],... in seconds");
    private readonly Option<bool> failOnLoss = new("--fail-on-loss") { Description = "Fail a run that loses commits with asynchronous replication" };
    private readonly Option<bool> failOnMiss = new("--fail-on-miss")
    { Description = "Fail a run in which a fault has no effect, or comes after the end of the command" };
    private readonly Option<bool> singleHost = new("--single-host")
    { Description = "Point DATABASE_URL and the libpq variables at the port that follows the primary, as node-postgres needs" };
    private readonly Option<bool> noShrink = new("--no-shrink") { Description = "Do not search for a minimal failing schedule" };
    private readonly Option<bool> once = new("--once") { Description = "Do not repeat a command that ends before the last fault" };
    private readonly Option<bool> waitReady = new("--wait-ready") { Description = "Inject no fault until the command creates $SANDBOX_READY_FILE" };
    private readonly Option<double?> timeout = Values.Seconds("Seconds that the command may run after the last fault (default: 600)", "--timeout");
    private readonly Option<string?> json = Text("--json", "FILE", "Write the report as JSON");
    private readonly Option<string?> junit = Text("--junit", "FILE", "Write the report as JUnit XML");
    private readonly Option<string?> logs = Text("--logs", "DIR", "Save the logs of the failed run, or else of the last run");
    private readonly Argument<string[]> program = new("COMMAND")
    { Description = "The command to test, after --. It gets DATABASE_URL, SANDBOX_PRIMARY_URL and the libpq variables", Arity = ArgumentArity.ZeroOrMore };

    private Option[] OfTest =>
        [runs, seed, faults, only, add, schedule, failOnLoss, failOnMiss, singleHost, noShrink, once, waitReady, timeout, json, junit, logs];

    public static void AddTo(RootCommand root, Terminal terminal)
    {
        var verb = new SandboxVerb();
        var command = new Command(Name, "Start a temporary cluster, or test a command under failovers") { verb.program };
        foreach (Option option in (Option[])[verb.config, verb.binDirectory, verb.transport, verb.sites, verb.port, verb.listen, .. verb.OfTest])
            command.Options.Add(option);
        command.SetAction((parsed, _) =>
        {
            if (root.Options.FirstOrDefault(option => IsGiven(parsed, option)) is { } foreign)
                throw Invalid($"{foreign.Name} does not apply to the sandbox, which creates its own cluster. Use --config for the cluster's settings.");
            TestOptions? options = verb.Read(parsed);
            SandboxSettings settings = SandboxSettings.Read(parsed.GetValue(verb.config)) with { Sites = Parsed(parsed, verb.sites, ParseSites) };
            ClientAccess access = ClientAccess.Parse(
                parsed.GetValue(verb.listen), parsed.GetValue(verb.port), Environment.GetEnvironmentVariable(ClientAccess.PasswordVariable));
            foreach (string note in settings.Notes) terminal.Error.WriteLine(note);
            return SandboxHost.RunAsync(settings, access, parsed.GetValue(verb.binDirectory), parsed.GetValue(verb.transport) ?? "tcp", options, terminal);
        });
        root.Subcommands.Add(command);
    }

    /// <summary>Null for an interactive cluster.</summary>
    private TestOptions? Read(ParseResult parsed)
    {
        string[] command = CommandOf(parsed);
        if (command.Length == 0 && !OfTest.Any(option => IsGiven(parsed, option))) return null;
        Option? Among(params Option[] options) => options.FirstOrDefault(option => IsGiven(parsed, option));
        if (command.Length == 0 && Among(once, waitReady, timeout, singleHost) is { } idle) throw Invalid($"{idle.Name} needs a command after '--'.");
        if (IsGiven(parsed, schedule) && Among(seed, faults, only, add) is { } random) throw Invalid($"--schedule cannot be combined with {random.Name}.");
        if (parsed.GetValue(runs) == 0) throw Invalid("--runs must be at least 1.");
        if (parsed.GetValue(faults) > MostFaults) throw Invalid($"--faults must be at most {MostFaults}.");
        if (new[] { json, junit, logs }.FirstOrDefault(option => parsed.GetValue(option) == "") is { } empty) throw Invalid($"{empty.Name} needs a path.");
        return new()
        {
            Command = command,
            Runs = parsed.GetValue(runs) ?? 1,
            Seed = parsed.GetValue(seed) ?? RandomNumberGenerator.GetInt32(1_000_000),
            FaultCount = parsed.GetValue(faults) ?? 3,
            Kinds = Parsed(parsed, only, ParseKinds) ?? Fault.DefaultKinds(hasSites: IsGiven(parsed, sites)),
            AddedKinds = Parsed(parsed, add, ParseKinds) ?? [],
            Schedule = Parsed(parsed, schedule, Schedule.Parse),
            Once = parsed.GetValue(once),
            WaitsForReady = parsed.GetValue(waitReady),
            FailsOnLoss = parsed.GetValue(failOnLoss),
            FailsOnMiss = parsed.GetValue(failOnMiss),
            IsSingleHost = parsed.GetValue(singleHost),
            Shrinks = !parsed.GetValue(noShrink),
            Timeout = TimeSpan.FromSeconds(parsed.GetValue(timeout) ?? 600),
            JsonFile = parsed.GetValue(json),
            JUnitFile = parsed.GetValue(junit),
            LogDirectory = parsed.GetValue(logs),
            ReplayOptions =
            [
                .. new Option[] { config, binDirectory, transport, sites, port, listen, failOnLoss, failOnMiss, singleHost, once, waitReady, timeout }
                    .Where(option => IsGiven(parsed, option))
                    .SelectMany(option => parsed.GetResult(option)!.Tokens.Select(static token => token.Value).Prepend(option.Name)),
            ],
        };
    }

    private string[] CommandOf(ParseResult parsed)
    {
        string[] words = parsed.GetValue(program) ?? [];
        int separated = parsed.Tokens.SkipWhile(static token => token.Type != TokenType.DoubleDash).Count() - 1;
        if (words.Length > Math.Max(separated, 0))
        {
            throw Invalid(words[0].StartsWith('-') ? $"No such option: {words[0]}"
                : $"Got unexpected extra argument ({words[0]}). Put '--' before the command to test.");
        }
        if (separated == 0) throw Invalid("The command after '--' is missing.");
        return words.Length > 0 && Executable.WhyNotRun(words[0]) is { } problem ? throw Invalid($"Cannot run the command: {problem}.") : words;
    }

    private static T? Parsed<T>(ParseResult parsed, Option<string?> option, Func<string, T> parse) where T : class
    {
        try
        {
            return parsed.GetValue(option) is { } text ? parse(text) : null;
        }
        catch (FormatException e)
        {
            throw Invalid($"Invalid value for '{option.Name}': {e.Message}");
        }
    }

    private static FaultKind[] ParseKinds(string text) => [.. text.Split(',').Select(Fault.ParseKind)];

    private static string[] ParseSites(string text) =>
        text.Split(',', StringSplitOptions.TrimEntries) is [{ Length: > 0 }, { Length: > 0 }, { Length: > 0 }] names && names.Distinct().Count() > 1
            ? names
            : throw new FormatException("Name the site of each of the three nodes, with at least two different sites, such as east,west,north.");

    private static bool IsGiven(ParseResult parsed, Option option) => parsed.GetResult(option) is { Implicit: false };

    private static CliException Invalid(string message) => new(message, InvalidArguments);

    private static Option<string?> Text(string name, string value, string description) => new(name) { Description = description, HelpName = value };

    private static Option<int?> Number(string name, string description) =>
        new(name) { Description = description, HelpName = "N", CustomParser = Values.WholeNumber<int>(name) };
}
