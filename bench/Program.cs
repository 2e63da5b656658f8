using System.Globalization;
using System.Runtime.InteropServices;
using Patroni.Raft.Bench;
using Patroni.Raft.Bench.Calls;
using Patroni.Raft.Bench.Faults;
using Patroni.Raft.Bench.Load;
using Patroni.Raft.Bench.Repository;
using Patroni.Raft.Bench.Upgrade;

const string Usage = """
    Usage: bench/run [--only MODE] [OPTIONS]

    Measures Patroni.Raft on this machine and prints a Markdown table. docs/benchmarks.md has the methods.

      --systems NAME,...          patroni (with etcd) and ours, in the modes that compare them (default: both).
                                  The mode switchover also has postgres, which is PostgreSQL alone

    commands (the default): time, processor time and memory of every command and route, at two sizes
      --sizes NAME=N,...          changes the usual size: databases, tables, roles, rules, files, wal, backups
      --factor N                  how many times larger the second cluster is (default 10; 1 omits it)
      --rows TEXT,...             only the rows that begin with one of these texts, with the rows on which they depend

    archiving: how fast a backlog of WAL reaches an S3 mock
      --segments N                size of the backlog (default 48)
      --runs N                    measurements of each setup (default 3)

    repository: what it costs the primary to read a large repository on an S3 mock
      --segments N                archived WAL files (default 500000)
      --backups N                 backups (default 100)

    lost-host: the outage when the primary's host stops answering
      --runs N                    clusters of each system (default 5)

    switchover: outages of switchovers, idle and under load (0 omits a row)
      --idle-switchovers N        switchovers without load (default 50)
      --switchovers N             switchovers under load (default 10)
      --baseline-runs N           upper limit of both counts for Patroni, and of the second for PostgreSQL alone (default 3)
      --scale N                   scale factor of pgbench (default 30)

    idle: the time of a bootstrap, and memory and processor time at rest
      --idle-seconds N            length of the measurement (default 60)

    tls: switchovers and idle memory with managed TLS, beside a cluster without
      --runs N                    switchovers of each cluster (default 20)
      --idle-seconds N            length of the idle measurement (default 60)

    rejoin: the time until a crashed primary streams again
      --runs N                    crashes (default 50)
      --crashes N                 crashes on one cluster, before a new cluster is made (default 8)

    site-faults: outages after a lost site or a cut link, with 80 ms between three sites
      --runs N                    clusters of each row (default 3)
      --rows NAME,...             only these rows: primary-site, primary-and-leader-site, leader-site, link

    faults: the fault matrix
      --faults NAME,...           only these rows
      --parallel N                clusters that run at the same time (default 5)

    upgrade: write pauses of major upgrades, beside a bare pg_upgrade
      --runs N                    upgrades of each content (default 3)
      --contents D:R:M,...        databases, relations and megabytes of table data (default 0:0:500,50:0:0,0:15000:0)
      --megabits N                the rate at which the primary can send (default 100)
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

string Tool(string variable) => Environment.GetEnvironmentVariable(variable) ?? "";
var workplace = new Workplace(Tool("PG_BIN_DIR"), Tool("BENCH_PATRONI_RAFT"), Tool("BENCH_PATRONI"), Tool("BENCH_ETCD"));

using var stop = new CancellationTokenSource();
void Cancel(PosixSignalContext context)
{
    context.Cancel = true;
    stop.Cancel();
}

using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Cancel);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Cancel);
try
{
    return await MeasureAsync(values.GetValueOrDefault("only", "commands")) ? 0 : 1;
}
catch (OperationCanceledException) when (stop.IsCancellationRequested)
{
    Console.Error.WriteLine("Interrupted.");
    return 130;
}
catch (ArgumentException e)
{
    Console.Error.WriteLine(e.Message);
    return 2;
}
catch (Exception e) when (e is InvalidOperationException or TimeoutException or IOException or HttpRequestException or Npgsql.NpgsqlException)
{
    Console.Error.WriteLine($"Stopped: {e.Message}");
    return 1;
}

// Returns whether the table is complete, and its checks have passed.
async Task<bool> MeasureAsync(string mode)
{
    var idle = TimeSpan.FromSeconds(Number("idle-seconds", 60));
    switch (mode)
    {
        case "commands":
            return await new CallTable(workplace, Sizes.Usual.With(values.GetValueOrDefault("sizes")), Number("factor", 10))
                .PrintAsync(values.GetValueOrDefault("rows")?.Split(','), stop.Token);
        case "archiving":
            await new ArchivingTable(workplace, Number("segments", 48), Number("runs", 3)).PrintAsync(stop.Token);
            return true;
        case "repository":
            await new ReadingTable(workplace, Number("segments", 500_000), Number("backups", 100)).PrintAsync(stop.Token);
            return true;
        case "lost-host":
            await new LostHostTable(workplace, Systems()).PrintAsync(Number("runs", 5), stop.Token);
            return true;
        case "switchover":
            var counts = new SwitchoverOptions(Number("idle-switchovers", 50, least: 0), Number("switchovers", 10, least: 0),
                Number("baseline-runs", 3), Number("scale", 30));
            return await new SwitchoverTable(workplace, Systems("postgres"), counts).PrintAsync(stop.Token);
        case "idle":
            await IdleCost.PrintAsync(workplace, Systems(), idle, stop.Token);
            return true;
        case "tls":
            await TlsCost.PrintAsync(workplace, idle, Number("runs", 20), stop.Token);
            return true;
        case "rejoin":
            await new RejoinTable(workplace).PrintAsync(Number("runs", 50), Number("crashes", 8), stop.Token);
            return true;
        case "site-faults":
            return await new SiteTable(workplace, Systems(), Number("runs", 3)).PrintAsync(Chosen("rows", SiteTable.Rows), stop.Token);
        case "faults":
            string[] faults = Chosen("faults", [.. Fault.All.Select(static fault => fault.Name)]);
            return await new FaultMatrix(workplace, Systems(), [.. Fault.All.Where(fault => faults.Contains(fault.Name))])
                .PrintAsync(Number("parallel", 5), stop.Token);
        case "upgrade":
            var contents = values.GetValueOrDefault("contents", "0:0:500,50:0:0,0:15000:0").Split(',').Select(UpgradeContent.Parse);
            return await new UpgradeTable(workplace, Tool("BENCH_NEW_POSTGRES"), Number("megabits", 100))
                .PrintAsync([.. contents], Number("runs", 3), stop.Token);
        default:
            throw new ArgumentException(Usage);
    }
}

int Number(string name, int otherwise, int least = 1) =>
    !values.TryGetValue(name, out var text) ? otherwise
    : int.TryParse(text, CultureInfo.InvariantCulture, out int number) && number >= least ? number
    : throw new ArgumentException($"--{name} must be a whole number of at least {least}.");

string[] Chosen(string name, string[] known)
{
    string[] chosen = values.GetValueOrDefault(name)?.Split(',') ?? known;
    return chosen.Except(known).FirstOrDefault() is { } unknown
        ? throw new ArgumentException($"--{name} has no {unknown}. Choose from: {string.Join(", ", known)}.")
        : chosen;
}

SystemUnderTest[] Systems(params string[] further) =>
[
    .. Chosen("systems", [.. further, "patroni", "ours"]).Select(static name => name switch
    {
        "postgres" => SystemUnderTest.Postgres,
        "patroni" => SystemUnderTest.Patroni,
        _ => SystemUnderTest.PatroniRaft,
    }),
];
