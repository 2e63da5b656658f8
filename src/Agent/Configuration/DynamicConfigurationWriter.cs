using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Writes <c>patroni.dynamic.json</c> beside the HA loop: a disk that is busy with a checkpoint may take longer than what is left of a lease. One file at a
/// time, in order, and none that a newer one has replaced meanwhile.
/// </summary>
/// <param name="write">Writes a configuration into a data directory, and returns what went wrong.</param>
/// <param name="tell">Gets what went wrong.</param>
public sealed class DynamicConfigurationWriter(Func<string, string, ConfigurationProblem?> write, Action<ConfigurationProblem> tell)
{
    private long newest;

    /// <summary>Ends when all is written that was asked for until now. Whoever replaces the data directory must find it empty, and waits for that.</summary>
    public Task Written { get; private set; } = Task.CompletedTask;

    /// <summary>Has a configuration written; called by one thread, which does not wait.</summary>
    /// <param name="dataDirectory">The data directory.</param>
    /// <param name="json">The configuration.</param>
    public void Write(string dataDirectory, string json)
    {
        long number = Interlocked.Increment(ref newest);
        Written = Written.ContinueWith(_ =>
        {
            if (number == Interlocked.Read(ref newest) && write(dataDirectory, json) is { } problem) tell(problem);
        }, TaskScheduler.Default);
    }
}
