using System.Globalization;
using System.Runtime.InteropServices;
using Patroni.Raft.Bench;
using Patroni.Raft.Bench.Faults;
using Patroni.Raft.Bench.Load;
using Patroni.Raft.Bench.Profile;
using Patroni.Raft.Bench.Upgrade;

const string Usage = """
    Measures patroni-raft against Patroni with etcd on this machine and prints one markdown table. Start it with bench/run.

      --systems NAME[,NAME...]    what to measure: patroni (with etcd), etcd (alone), ours, http (ours over raft.transport: http);
                                  default: patroni,ours,http. With --only load: postgres (alone), patroni, ours; default: all three
      --only NAME[,NAME...]       only these figures (names as in the raw file, e.g. Switchover,HostCrashTtl20), or groups of them:
                                  synchronous, transport, footprint, sites, slots;
                                  faults, probes, load, rolling, upgrade, non-voters, profile, tls, rehearsals, rejoin and site-faults
                                  run only when named, and print their own tables
      --non-voters N              non-voters beside five voters, with --only non-voters (default 25)
      --rollouts N                rolling restarts and switchovers, with --only rolling (default 20)
      --contents D:R:M,...        databases, relations and megabytes, with --only upgrade (default 0:0:500,50:0:0,0:15000:0)
      --megabits N                the rate at which the primary can send, with --only upgrade (default 100)
      --faults NAME[,NAME...]     only these rows of the fault matrix
      --parallel N                clusters of the fault matrix that run at the same time (default 5)
      --runs N                    repetitions of every scenario (default 5; 50 with --only rejoin)
      --commit-seconds N          length of each commit measurement, all repetitions together (default 10)
      --idle-seconds N            length of the idle measurement (default 60)
      --load-seconds N            length of each load on the REST API (default 10)
      --lease-seconds N           how long a cluster at its lowest timing is loaded to see whether it keeps its lease (default 60)
      --raw FILE                  where raw numbers are appended, one JSON object a line; bench/run sets it, and saves them in bench/results/

    With --only profile (--runs is the number of clusters per system, default 3):
      --rows NAME[,NAME...]       only these rows: switchover, slow-archive, backlog, checkpoint, host-loss
      --switchovers N             runs of each of the first three rows per cluster (default 3)
      --backlog N                 WAL segments of the backlog (default 20)
      --checkpoint-seconds N      length of the long checkpoint (default 135)

    With --only site-faults (--runs is 3 by default):
      --rows NAME[,NAME...]       only these rows: primary-site, primary-and-leader-site, leader-site, link

    With --only rejoin:
      --crashes N                 runs on one cluster, before a new cluster is made (default 8)

    With --only load (0 omits a row):
      --idle-switchovers N        switchovers without load (default 50)
      --switchovers N             switchovers under load (default 10)
      --kills N                   kills of the postmaster under load, in asynchronous and again in synchronous mode (default 3)
      --bootstraps N              new clusters whose primary's host crashes at once (default 5); 0 also omits the further crashes
      --crashes N                 further host crashes in the last of these clusters (default 15)
      --baseline-runs N           upper limit of each count for Patroni, and of the slow rows for PostgreSQL alone (default 3)
      --patroni-crashes N         host crashes of Patroni, which take about a minute each (default 1)
      --scale N                   scale factor of pgbench, also with --only rolling (default 30)
      --wal-mib N                 WAL that pgbench writes before a kill; a quarter of it before a switchover (default 64)
    """;

var values = new Dictionary<string, string>();
Wait.IsPrecise = true;
for (var i = 0; i < args.Length; i += 2)
{
    if (!args[i].StartsWith("--", StringComparison.Ordinal) || i + 1 == args.Length || !Usage.Contains(args[i] + " ", StringComparison.Ordinal))
    {
        Console.Error.WriteLine(Usage);
        return 2;
    }

    values[args[i][2..]] = args[i + 1];
}

int Number(string name, int otherwise) => values.TryGetValue(name, out var text) ? int.Parse(text, CultureInfo.InvariantCulture) : otherwise;

var only = values.GetValueOrDefault("only")?.Split(',') ?? [];
var systems = values.GetValueOrDefault("systems", only is ["load"] ? "postgres,patroni,ours" : "patroni,ours,http").Split(',');
if (only.Contains("load") && (only.Length > 1 || systems.Except(["postgres", "patroni", "ours"]).Any()))
{
    Console.Error.WriteLine("--only load cannot be combined with other names, and its systems are postgres, patroni and ours.");
    return 2;
}

var faults = values.GetValueOrDefault("faults")?.Split(',');
if (faults?.Except(Fault.All.Select(fault => fault.Name)).FirstOrDefault() is { } unknown)
{
    Console.Error.WriteLine($"There is no fault {unknown}. Choose from: {string.Join(", ", Fault.All.Select(fault => fault.Name))}.");
    return 2;
}

if (Number("parallel", 1) < 1 || (faults is not null && !only.Contains("faults")))
{
    Console.Error.WriteLine("--parallel must be at least 1, and --faults needs --only faults.");
    return 2;
}

var profileRows = ProfileRow.All(Number("backlog", 20), Math.Max(1, Number("checkpoint-seconds", 135)));
var rowNames = values.GetValueOrDefault("rows")?.Split(',');
string[] knownRows = only.Contains("site-faults") ? SiteTable.Rows : [.. profileRows.Select(row => row.Name)];
if (rowNames?.Except(knownRows).FirstOrDefault() is { } unknownRow)
{
    Console.Error.WriteLine($"There is no row {unknownRow}. Choose from: {string.Join(", ", knownRows)}.");
    return 2;
}

var options = new BenchOptions(
    [.. systems.Where(_ => only is not ["load"]).Select(name => name switch
    {
        "patroni" or "etcd" => SystemUnderTest.Patroni,
        "ours" => SystemUnderTest.PatroniRaft,
        "http" => SystemUnderTest.PatroniRaftHttp,
        _ => throw new ArgumentException($"There is no system {name}."),
    })],
    !systems.Contains("patroni"),
    only.Length > 0 ? [.. only.Except(["faults", "probes", "load", "rolling", "upgrade", "non-voters", "profile", "rejoin", "site-faults", "tls", "rehearsals"])
        .SelectMany(Figures.Parse)] : null,
    Number("runs", 5), TimeSpan.FromSeconds(Number("commit-seconds", 10)), TimeSpan.FromSeconds(Number("idle-seconds", 60)),
    TimeSpan.FromSeconds(Number("load-seconds", 10)), TimeSpan.FromSeconds(Number("lease-seconds", 60)));

string Tool(string variable) => Environment.GetEnvironmentVariable(variable) ?? "";
var workplace = new Workplace(Tool("PG_BIN_DIR"), Tool("BENCH_PATRONI_RAFT"), Tool("BENCH_RAFT_DRIVER"), Tool("BENCH_PATRONI"), Tool("BENCH_ETCD"),
    Tool("BENCH_WRK"));
var measurements = new Measurements(values.GetValueOrDefault("raw", "bench-raw.jsonl"));

using var stop = new CancellationTokenSource();
void Cancel(PosixSignalContext context)
{
    context.Cancel = true;
    stop.Cancel();
}

using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Cancel);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Cancel);
var exitCode = 0;
try
{
    await new BenchRun(options, workplace, measurements).RunAsync(stop.Token);
    if (only.Contains("probes"))
    {
        await ProbeCost.PrintAsync(workplace, Tool("BENCH_BASELINE"), options.IdleDuration, stop.Token);
    }

    if (only.Contains("non-voters"))
    {
        await NonVoterCost.PrintAsync(workplace, Math.Max(1, Number("non-voters", 25)), options.IdleDuration, options.Repetitions, stop.Token);
    }

    if (only.Contains("rehearsals"))
    {
        exitCode = await RehearsalCost.PrintAsync(workplace, Tool("BENCH_BASELINE"), options.IdleDuration, stop.Token) ? 0 : 1;
    }

    if (only.Contains("tls"))
    {
        await TlsCost.PrintAsync(workplace, options.IdleDuration, Math.Max(1, Number("runs", 20)), stop.Token);
    }

    if (only.Contains("rolling"))
    {
        exitCode = await new RollingRestartTable(workplace, Math.Max(1, Number("rollouts", 20)), Number("scale", 30)).PrintAsync(stop.Token) ? 0 : 1;
    }

    if (only.Contains("upgrade"))
    {
        var contents = values.GetValueOrDefault("contents", "0:0:500,50:0:0,0:15000:0").Split(',').Select(UpgradeContent.Parse);
        exitCode = await new UpgradeTable(workplace, Tool("BENCH_NEW_POSTGRES"), Number("megabits", 100))
            .PrintAsync([.. contents], options.Repetitions, stop.Token) ? 0 : 1;
    }

    if (only is ["load"])
    {
        var counts = new LoadOptions(Number("idle-switchovers", 50), Number("switchovers", 10), Number("kills", 3), Number("bootstraps", 5),
            Number("crashes", 15), Number("baseline-runs", 3), Number("patroni-crashes", 1), Number("scale", 30), Number("wal-mib", 64));
        exitCode = await new LoadTable(workplace, systems, counts).PrintAsync(stop.Token) ? 0 : 1;
    }

    if (only.Contains("site-faults"))
    {
        var table = new SiteTable(workplace, [.. options.Systems.Except([SystemUnderTest.PatroniRaftHttp])], Number("runs", 3));
        exitCode = await table.PrintAsync(rowNames ?? knownRows, stop.Token) ? 0 : 1;
    }

    if (only.Contains("rejoin"))
    {
        await new RejoinTable(workplace).PrintAsync(Number("runs", 50), Math.Max(1, Number("crashes", 8)), stop.Token);
    }

    if (only.Contains("profile"))
    {
        var table = new ProfileTable(workplace, [.. options.Systems.Except([SystemUnderTest.PatroniRaftHttp])],
            [.. profileRows.Where(row => rowNames?.Contains(row.Name) ?? true)]);
        exitCode = await table.PrintAsync(Number("runs", 3), Number("switchovers", 3), stop.Token) ? 0 : 1;
    }

    if (only.Contains("faults"))
    {
        var matrix = new FaultMatrix(workplace, [.. options.Systems.Except([SystemUnderTest.PatroniRaftHttp])],
            [.. Fault.All.Where(fault => faults?.Contains(fault.Name) ?? true)]);
        exitCode = await matrix.PrintAsync(Number("parallel", 5), stop.Token) ? 0 : 1;
    }
}
catch (OperationCanceledException) when (stop.IsCancellationRequested)
{
    Console.Error.WriteLine("Interrupted; what was measured until then:");
    exitCode = 130;
}
catch (Exception e) when (e is InvalidOperationException or TimeoutException or IOException or HttpRequestException or Npgsql.NpgsqlException)
{
    Console.Error.WriteLine($"Stopped: {e.Message}\nWhat was measured until then:");
    exitCode = 1;
}

if (options.Only is not []) Console.WriteLine(Report.Write(measurements, workplace));
return exitCode;
