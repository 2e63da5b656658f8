using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Slots;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Tells PostgreSQL, beside the loop, for which standbys change feeds wait (<see cref="FeedStandbys"/>).</summary>
public sealed partial class AwaitedKeeper(LocalInstance instance, ILogger<AwaitedKeeper> logger)
{
    private volatile Order? last;
    private string lastProblem = "";

    private sealed record Order(ImmutableSortedSet<string> Names, long PostmasterStart);

    /// <summary>Ends when PostgreSQL was told the names that were given last.</summary>
    public Task Work { get; private set; } = Task.CompletedTask;

    /// <summary>
    /// Begins to tell it where that is news. An earlier life of the agent may have written the names and not told them, and a stop takes them out of the file:
    /// the first are always told. Not for several threads.
    /// </summary>
    /// <param name="names">The names of the slots.</param>
    /// <param name="postmasterStart">When the postmaster started that is to know them.</param>
    public void Keep(ImmutableSortedSet<string> names, long postmasterStart)
    {
        if (last is { } known && known.PostmasterStart == postmasterStart && known.Names.SetEquals(names)) return;
        Order order = last = new(names, postmasterStart);
        Task before = Work;
        Work = instance.Jobs.Run("the update of synchronized_standby_slots", async () =>
        {
            await before;
            Tell(order);
        });
    }

    /// <summary>PostgreSQL's files are about to be written for another configuration: what was told may not hold any more.</summary>
    public void Forget() => last = null;

    private void Tell(Order order)
    {
        string problem = "";
        try
        {
            new AwaitedStandbys(instance.Settings).Write(order.Names);
            if (instance.Controller.Reload() is SignalResult.Refused refused) problem = refused.Reason;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            problem = ErrorText.Of(error);
        }
        // Told again by the next turn.
        if (problem.Length > 0 && last == order) last = null;
        if (problem != lastProblem && problem.Length > 0) LogProblem(problem);
        else if (problem.Length == 0 && !order.Names.IsEmpty) LogTold(string.Join(", ", order.Names));
        lastProblem = problem;
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Logical replication now waits for these standby slots "
        + "(synchronized_standby_slots): {Names}")]
    private partial void LogTold(string names);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot update synchronized_standby_slots: {Problem}")]
    private partial void LogProblem(string problem);
}
