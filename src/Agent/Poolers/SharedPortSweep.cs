namespace Patroni.Raft.Agent.Poolers;

/// <summary>
/// Gives a command to every PgBouncer process behind one port. With <c>so_reuseport</c> the kernel picks a process for each connection, and no console
/// command reaches or counts the others. The command is therefore repeated on new connections until a long run of them has changed nothing. With n processes,
/// a run of c * n connections misses one of them with a probability below e^-c.
/// </summary>
/// <param name="Certainty">The factor c.</param>
/// <param name="AssumedProcesses">The least n to assume. Beyond that, n is one more than the number of processes found.</param>
internal sealed record SharedPortSweep(int Certainty, int AssumedProcesses)
{
    private const int Concurrency = 4, MaximumConnections = 4096;

    /// <summary>Clients wait during this sweep, and a missed process only treats its clients as if no pooler were configured.</summary>
    internal static SharedPortSweep Pause { get; } = new(7, 4);

    /// <summary>A missed process would stay paused. Its siblings may have been resumed by an earlier attempt, so their number says little.</summary>
    internal static SharedPortSweep Resume { get; } = new(14, 12);

    /// <summary>Continues after a first connection has shown that the port is shared.</summary>
    /// <param name="visit">Runs the command on a new connection, and says whether that changed the process.</param>
    /// <param name="isObsolete">Whether the command must not be given any more.</param>
    internal async Task<PgBouncerAnswer> RunAsync(Func<Task<(PgBouncerAnswer Answer, bool Changed)>> visit, Func<bool> isObsolete)
    {
        int found = 1, unchanged = 0;
        for (int connections = 0; unchanged < Certainty * Math.Max(found + 1, AssumedProcesses); connections += Concurrency)
        {
            if (isObsolete() || connections >= MaximumConnections) return new(PgBouncerOutcome.Unfinished,
                "could not reach all PgBouncer processes that share the port");
            foreach ((PgBouncerAnswer answer, bool changed) in await Task.WhenAll(Enumerable.Range(0, Concurrency).Select(_ => visit())))
            {
                if (answer.Outcome != PgBouncerOutcome.Done) return answer;
                (found, unchanged) = changed ? (found + 1, 0) : (found, unchanged + 1);
            }
        }
        return new(PgBouncerOutcome.Done, "");
    }
}
