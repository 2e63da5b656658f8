using System.Globalization;

namespace Patroni.Raft.Bench.Calls;

/// <summary>One run of the product on a node's host. The usage includes the programs for which it has waited.</summary>
internal sealed record TimedCommand(Printed Printed, TimeSpan Elapsed, Usage Usage)
{
    // The shell measures in milliseconds, and only GNU time reports the memory.
    private const string Script = """
        TIMEFORMAT='%3R %3U %3S'
        { time /usr/bin/time --quiet --format=%M --output="$0.peak" "$@" 2>&3 3>&-; } 3>&2 2>"$0.time"
        """;

    public static async Task<TimedCommand> RunAsync(string directory, HarnessNode node, IEnumerable<string> arguments)
    {
        string result = Path.Combine(directory, "command");
        string[] command = [.. node.Prefix, "env", $"PGPASSWORD={HarnessNode.SuperuserPassword}", "bash", "-c", Script, result, .. node.Executable, .. arguments];
        Printed printed = await Product.RunProgramAsync(directory, command[0], command[1..], ProductionProfile.Patience);
        double[] Numbers(string kind) =>
            [.. File.ReadAllText($"{result}.{kind}").Split(' ').Select(static text => double.Parse(text, CultureInfo.InvariantCulture))];
        double[] seconds = Numbers("time");
        return new(printed, TimeSpan.FromSeconds(seconds[0]), new(TimeSpan.FromSeconds(seconds[1] + seconds[2]), Numbers("peak")[0] / 1024));
    }
}
