using Npgsql;

namespace Patroni.Raft.Bench.Profile;

/// <summary>Measures the production profile under each system, and prints the table.</summary>
internal sealed class ProfileTable(Workplace workplace, IReadOnlyList<SystemUnderTest> systems, ProfileRow[] rows)
{
    private static readonly Timing Timing = Timing.PatroniLowest;
    private readonly List<(ProfileRow Row, SystemUnderTest System, ProfileRun? Run)> runs = [];
    private int clusters;

    /// <summary>Returns whether every run of patroni-raft ended with all commits and a complete archive.</summary>
    /// <param name="rounds">The clusters of each system. The systems alternate, because the speed of a machine drifts.</param>
    /// <param name="repetitions">The runs of each short row per round.</param>
    /// <param name="cancellation">Ends the measurement. The finished runs are still printed.</param>
    public async Task<bool> PrintAsync(int rounds, int repetitions, CancellationToken cancellation)
    {
        ProfileRow[] round =
        [
            .. Enumerable.Range(0, repetitions).SelectMany(_ => rows.Where(static row => row.IsShort)),
            .. rows.Where(static row => !row.IsShort),
        ];
        try
        {
            foreach (var system in Enumerable.Range(0, rounds).SelectMany(_ => systems))
            {
                for (var left = new Queue<ProfileRow>(round); left.Count > 0;) await OnClusterAsync(system, left, cancellation);
            }
        }
        finally
        {
            Print();
        }

        return runs.All(static one => one.System == SystemUnderTest.Patroni || one.Run is { Findings: [] });
    }

    /// <summary>A failed run ends the cluster, and leaves the remaining rows in the queue.</summary>
    private async Task OnClusterAsync(SystemUnderTest system, Queue<ProfileRow> left, CancellationToken cancellation)
    {
        using var hosts = new ProfileHosts(workplace);
        await using var profile = new ProductionProfile(hosts, hosts.OptionsFor(system, Timing));
        void Record(ProfileRun? run, string text)
        {
            Console.Error.WriteLine($"{DateTime.Now:HH:mm:ss.fff} {system}, {left.Peek().Title}: {text}");
            runs.Add((left.Dequeue(), system, run));
        }

        try
        {
            await profile.StartAsync().WaitAsync(cancellation);
            while (left.TryPeek(out var row))
            {
                var run = await ProfileRun.MeasureAsync(hosts, profile, row).WaitAsync(cancellation);
                Record(run, $"outage {run.Outage.TotalSeconds:0.000} s {string.Join('\n', run.Findings)}");
            }
        }
        catch (Exception e) when (e is InvalidOperationException or TimeoutException or IOException or NpgsqlException)
        {
            Record(null, $"failed: {e.Message}");
        }
        finally
        {
            hosts.SaveLogs($"{++clusters}-{system}");
        }
    }

    private void Print()
    {
        Console.WriteLine($"{Report.Heading(workplace)}. One client writes through PgBouncer and HAProxy. Both systems use {Timing}.\n");
        Console.WriteLine("| Scenario | System | Measured | Outage, median | Maximum | Against its plain switchover | Against Patroni "
            + "| Archive complete | Runs with lost commits |");
        Console.WriteLine("|---|---|---|---|---|---|---|---|---|");
        foreach (var (row, system) in rows.SelectMany(row => systems.Select(system => (row, system))))
        {
            ProfileRun[] measured = [.. Runs(row.Name, system).OfType<ProfileRun>()];
            var outages = Outages(row.Name, system);
            var name = Report.FirstLine(system == SystemUnderTest.Patroni ? workplace.Patroni : workplace.PatroniRaft, "--version");
            Console.WriteLine($"| {(system == systems[0] ? row.Title : "")} | {name} | {measured.Length} of {Runs(row.Name, system).Count()} "
                + $"| {outages.MedianAndMaximum} | {(row.LosesHost ? "-" : outages.Against(Outages("switchover", system)))} "
                + $"| {outages.Against(Outages(row.Name, SystemUnderTest.Patroni))} "
                + $"| {measured.Count(static run => !run.Has(Violation.IncompleteRestore))} of {measured.Length} "
                + $"| {measured.Count(static run => run.Has(Violation.LostCommit))} |");
        }
    }

    private IEnumerable<ProfileRun?> Runs(string row, SystemUnderTest system) =>
        runs.Where(one => one.Row.Name == row && one.System == system).Select(static one => one.Run);

    private Durations Outages(string row, SystemUnderTest system) =>
        new(Runs(row, system).OfType<ProfileRun>().Select(static run => run.Outage));
}
