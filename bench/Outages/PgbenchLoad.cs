using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;

namespace Patroni.Raft.Bench.Outages;

/// <summary>Four pgbench clients. pgbench ends a client after an error, so each has a process that starts again.</summary>
internal sealed partial class PgbenchLoad : IAsyncDisposable
{
    private const int Clients = 4;
    private readonly CancellationTokenSource ending = new();
    private readonly Task work;
    private int errors;

    /// <param name="workplace">The programs.</param>
    /// <param name="conninfo">The clients' connection string.</param>
    /// <param name="rate">The transactions a second of all clients together, or null for no limit.</param>
    public PgbenchLoad(Workplace workplace, string conninfo, int? rate)
    {
        string[] limit = rate is null ? [] : [$"--rate={rate / Clients}"];
        work = Task.WhenAll(Enumerable.Range(0, Clients).Select(_ =>
            RepeatAsync(new(workplace.Program("pgbench"), ["-n", "-T86400", .. limit, conninfo]))));
    }

    public int Errors => errors;

    public static Task CreateTablesAsync(Workplace workplace, string conninfo) =>
        Shell.MustAsync(workplace.Program("pgbench"), "-iq", "-IdtGvp", "-s10", conninfo);

    /// <summary>The transactions a second without a limit.</summary>
    public static async Task<int> MaximumRateAsync(Workplace workplace, string conninfo)
    {
        string printed = await Shell.MustAsync(workplace.Program("pgbench"), "-n", $"-c{Clients}", "-T10", conninfo);
        return int.Parse(Rate().Match(printed).Groups[1].Value, CultureInfo.InvariantCulture);
    }

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await work.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        ending.Dispose();
    }

    private async Task RepeatAsync(ProcessStartInfo start)
    {
        start.RedirectStandardOutput = start.RedirectStandardError = true;
        while (true)
        {
            using Process process = Process.Start(start)!;
            await using (ending.Token.Register(process.Kill)) await process.WaitForExitAsync(CancellationToken.None);
            await Task.Delay(200, ending.Token);
            Interlocked.Increment(ref errors);
        }
    }

    [GeneratedRegex(@"tps = (\d+)")]
    private static partial Regex Rate();
}
