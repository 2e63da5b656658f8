using System.Collections.Concurrent;

namespace Patroni.Raft.Bench.Faults;

/// <summary>Runs every fault on every system, several at a time, and prints the table.</summary>
internal sealed class FaultMatrix(Workplace workplace, SystemUnderTest[] systems, Fault[] faults)
{
    private readonly ConcurrentDictionary<(Fault, SystemUnderTest), string> cells = new();
    private bool isComplete = true;

    /// <returns>False if a row could not be measured.</returns>
    public async Task<bool> PrintAsync(int parallel, CancellationToken cancellation)
    {
        // Forming a cluster takes most of the processor time, which the running measurements need.
        using var forming = new SemaphoreSlim(2);
        try
        {
            await Parallel.ForEachAsync(faults.SelectMany(fault => systems.Select(system => (fault, system))),
                new ParallelOptions { MaxDegreeOfParallelism = parallel, CancellationToken = cancellation },
                async (cell, _) => cells[cell] = await MeasureAsync(cell.fault, cell.system, forming, cancellation));
            return isComplete;
        }
        finally
        {
            Console.WriteLine($"{Report.Heading(workplace)}; {Timing.OursUsual}; {parallel} clusters at a time.\n");
            Console.WriteLine($"| row | fault |{string.Concat(systems.Select(system => $" {Report.NameOf(system, workplace)} | lost rows |"))}");
            Console.WriteLine($"|---|---|{string.Concat(systems.Select(_ => "---|---|"))}");
            foreach (var fault in faults)
            {
                var results = systems.Select(system => cells.GetValueOrDefault((fault, system), "not measured | -"));
                Console.WriteLine($"| `{fault.Name}` | {fault.Title} | {string.Join(" | ", results)} |");
            }
        }
    }

    private async Task<string> MeasureAsync(Fault fault, SystemUnderTest system, SemaphoreSlim forming, CancellationToken cancellation)
    {
        try
        {
            await using var trial = new Trial(workplace, system, fault);
            await forming.WaitAsync(cancellation);
            try
            {
                await trial.FormAsync().WaitAsync(cancellation);
            }
            finally
            {
                forming.Release();
            }

            var cell = await trial.MeasureAsync().WaitAsync(cancellation);
            trial.Log(cell);
            return cell;
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested)
        {
            Console.Error.WriteLine($"{fault.Name} was not measured on {system}: {e.Message}");
            isComplete = false;
            return "not measured | -";
        }
    }
}
