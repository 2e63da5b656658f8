using System.Globalization;
using System.Runtime.InteropServices;
using Patroni.Raft.Bench;
using Patroni.Raft.Bench.Calls;
using Patroni.Raft.Bench.Faults;
using Patroni.Raft.Bench.Outages;
using Patroni.Raft.Bench.Repository;
using Patroni.Raft.Bench.Upgrade;

const string Usage = """
    Usage: bench/run [--only MODE] [OPTIONS]

    Measures Patroni.Raft on this machine and prints a Markdown table.
    docs/contributing/benchmarks.md has the methods.

    commands (the default): time, processor time and memory of every command and route, at two sizes
      --sizes NAME=N,...          changes the usual size: databases, tables, roles, rules, files, wal, backups
      --factor N                  how many times larger the second cluster is (default 10; 1 omits it)
      --rows TEXT,...             only the rows that begin with one of these texts, with the rows on which they depend

    patronictl: the commands and routes that Patroni has too, beside Patroni

    archiving: how fast a backlog of WAL reaches an S3 mock
      --segments N                size of the backlog (default 48)
      --runs N                    measurements of each setup (default 3)

    repository: what it costs the primary to read a large repository on an S3 mock
      --segments N                archived WAL files (default 500000)
      --backups N                 backups (default 100)

    outages: write pauses behind the proxy after a switchover, a stop and a lost host, beside Patroni
      --runs N                    switchovers and stops of Patroni.Raft (default 9)
      --other-runs N              runs of every other row (default 3)

    switchover: write pauses behind the proxy at a limited load, beside a bare script
      --runs N                    switchovers of each row (default 15)

    idle: memory and processor time at rest, beside Patroni
      --idle-seconds N            length of the measurement (default 45)

    faults: outages after a primary hangs or an election is held up, beside Patroni
      --faults NAME,...           only these rows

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
    switch (mode)
    {
        case "commands":
            return await new CallTable(workplace, Sizes.Usual.With(values.GetValueOrDefault("sizes")), Number("factor", 10))
                .PrintAsync(values.GetValueOrDefault("rows")?.Split(','), stop.Token);
        case "patronictl":
            await new PatronictlTable(workplace).PrintAsync().WaitAsync(stop.Token);
            return true;
        case "archiving":
            await new ArchivingTable(workplace, Number("segments", 48), Number("runs", 3)).PrintAsync(stop.Token);
            return true;
        case "repository":
            await new ReadingTable(workplace, Number("segments", 500_000), Number("backups", 100)).PrintAsync(stop.Token);
            return true;
        case "outages" or "switchover":
            using (var table = new OutageTable(workplace, mode))
            {
                await (mode == "outages"
                    ? table.CompareWithPatroniAsync(Number("runs", 9), Number("other-runs", 3))
                    : table.CompareWithScriptAsync(Number("runs", 15))).WaitAsync(stop.Token);
                table.Print();
            }
            return true;
        case "idle":
            await new IdleTable(workplace, TimeSpan.FromSeconds(Number("idle-seconds", 45))).PrintAsync().WaitAsync(stop.Token);
            return true;
        case "faults":
            string[] faults = Chosen("faults", [.. Fault.All.Select(static fault => fault.Name)]);
            return await new FaultMatrix(workplace).PrintAsync(Fault.All.Where(fault => faults.Contains(fault.Name)))
                .WaitAsync(stop.Token);
        case "upgrade":
            var contents = values.GetValueOrDefault("contents", "0:0:500,50:0:0,0:15000:0").Split(',').Select(UpgradeContent.Parse);
            return await new UpgradeTable(workplace, Tool("BENCH_NEW_POSTGRES"), Number("megabits", 100))
                .PrintAsync([.. contents], Number("runs", 3), stop.Token);
        default:
            throw new ArgumentException(Usage);
    }
}

int Number(string name, int otherwise) =>
    !values.TryGetValue(name, out var text) ? otherwise
    : int.TryParse(text, CultureInfo.InvariantCulture, out int number) && number > 0 ? number
    : throw new ArgumentException($"--{name} must be a whole number above 0.");

string[] Chosen(string name, string[] known)
{
    string[] chosen = values.GetValueOrDefault(name)?.Split(',') ?? known;
    return chosen.Except(known).FirstOrDefault() is { } unknown
        ? throw new ArgumentException($"--{name} has no {unknown}. Choose from: {string.Join(", ", known)}.")
        : chosen;
}
