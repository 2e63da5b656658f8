namespace Patroni.Raft.Bench.Faults;

/// <summary>Runs every fault on a cluster of each system, both at the same time, and prints the table.</summary>
internal sealed class FaultMatrix(Workplace workplace)
{
    private const string NotMeasured = "not measured | -";

    /// <returns>False if a row could not be measured.</returns>
    public async Task<bool> PrintAsync(IEnumerable<Fault> faults)
    {
        bool hasPatroni = workplace.Patroni.Length > 0, isComplete = true;
        Console.WriteLine($"{Report.Heading(workplace)}\n");
        Console.WriteLine("| Row | Fault | Patroni, fastest | Lost rows | Patroni.Raft | Lost rows |\n|---|---|---|---|---|---|");
        foreach (Fault fault in faults)
        {
            await using Trial ours = new(workplace, fault, isPatroni: false);
            await using Trial? patroni = hasPatroni ? new(workplace, fault, isPatroni: true) : null;
            // Forming a cluster takes most of the processor time, so no measurement runs meanwhile.
            await Task.WhenAll(ours.FormAsync(), patroni?.FormAsync() ?? Task.CompletedTask);
            string[] cells = await Task.WhenAll(MeasureAsync(patroni), MeasureAsync(ours));
            Console.WriteLine($"| `{fault.Name}` | {fault.Title} | {cells[0]} | {cells[1]} |");
        }
        return isComplete;

        async Task<string> MeasureAsync(Trial? trial)
        {
            try
            {
                return trial is null ? NotMeasured : await trial.MeasureAsync();
            }
            catch (Exception e) when (e is InvalidOperationException or TimeoutException or Npgsql.NpgsqlException)
            {
                Console.Error.WriteLine($"A cell was not measured: {e.Message}");
                isComplete = false;
                return NotMeasured;
            }
        }
    }
}
