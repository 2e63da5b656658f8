namespace Patroni.Raft.Bench.Calls;

/// <summary>Whether a call has done its job, given what it has printed.</summary>
internal delegate Task<bool> Effect(CallCluster cluster, string output);

/// <summary>One row of <see cref="CallTable"/>.</summary>
/// <param name="Title">The first column. Without <see cref="Work"/>, it is also the command line; see <see cref="CallCluster.Words"/>.</param>
/// <param name="Effect">Must become true after the call.</param>
internal sealed record CallRow(string Title, Effect Effect)
{
    /// <summary>Runs before the measurement.</summary>
    public Func<CallCluster, Task>? Prepare { get; init; }

    /// <summary>Is measured instead of a command. Returns the output.</summary>
    public Func<CallCluster, Task<string>>? Work { get; init; }

    /// <summary>Runs the command on another host than the primary's, and with other arguments than in the title.</summary>
    public Func<CallCluster, (HarnessNode Node, string[] Arguments)>? Elsewhere { get; init; }

    /// <summary>A call that changes nothing is repeated, and the row shows the median.</summary>
    public int Repetitions { get; init; } = 1;

    /// <summary>Whether the exit status 1 only says that the command has findings.</summary>
    public bool HasFindings { get; init; }

    /// <summary>The routes that are timed through this row, as in <c>POST /switchover</c>.</summary>
    public string[] Routes { get; init; } = [];

    public static Effect Prints(string text) => (cluster, output) => Task.FromResult(output.Contains(cluster.Fill(text), StringComparison.Ordinal));

    /// <summary>The primary's response has the text, or no longer has it.</summary>
    public static Effect Shows(string path, string text, bool isPresent = true) => async (cluster, _) =>
        await cluster.Primary.GetAsync(path) is { Status: 200 } answer
        && answer.Body.Contains(cluster.Fill(text), StringComparison.Ordinal) == isPresent;

    public static Effect Holds(Func<CallCluster, Task<bool>> condition) => (cluster, _) => condition(cluster);
}
