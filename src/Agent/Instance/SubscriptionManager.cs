using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Makes the primary's subscriptions wait for the synchronous standbys. Only the HA loop calls it.</summary>
/// <param name="instance">The instance.</param>
/// <param name="report">Proposes the record of a change. Called from any thread.</param>
/// <param name="logger">Log.</param>
/// <param name="ending">Ends the work.</param>
internal sealed partial class SubscriptionManager(
    LocalInstance instance, Action<Command> report, ILogger<SubscriptionManager> logger, CancellationToken ending)
{
    /// <summary>The status shows a new subscription, but not a later ALTER SUBSCRIPTION.</summary>
    private const long PauseMs = 10_000;
    private readonly BackgroundJob<string> job = instance.Jobs.Create<string>("the correction of the subscriptions");
    private string checkedOrigins = "";

    /// <summary>Starts a round if one is due. A server without subscriptions costs no login.</summary>
    public void Look(Observation seen, ClusterState state)
    {
        if (seen.Status is not { SubscriptionOrigins: { Length: > 0 } origins }
            || !SubscriptionRules.AreManagedBy(state, instance.Settings.Name))
        {
            checkedOrigins = "";
            return;
        }
        if (job.Start(origins == checkedOrigins ? PauseMs : 0, CorrectAsync, ending)) checkedOrigins = origins;
    }

    /// <summary>
    /// Returns the failures. The rehearsal reports their subscriptions as <see cref="ProblemCodes.Subscription"/>.
    /// </summary>
    private async Task<string> CorrectAsync(CancellationToken cancellation)
    {
        List<string> failures = [];
        foreach (Subscription subscription in await Subscriptions.FindAsync(instance.Settings, cancellation))
        {
            if (await Subscriptions.CorrectAsync(instance.Settings, subscription, cancellation) is { } error)
            {
                failures.Add($"{subscription.Name} in database {subscription.QuotedDatabase}: {error}");
                continue;
            }
            LogCorrected(subscription.Correction, subscription.QuotedDatabase);
            report(new ReportSubscription(instance.Settings.Name, subscription.QuotedDatabase, subscription.Name));
        }
        string text = string.Join("; ", failures);
        if (text.Length > 0 && text != job.Last?.Value) LogFailed(text);
        return text;
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Ran {Statement} in database {Database} (manage_subscriptions)")]
    private partial void LogCorrected(string statement, string database);

    [LoggerMessage(Level = LogLevel.Warning, Message = "ALTER SUBSCRIPTION failed, and will be tried again: {Failures}")]
    private partial void LogFailed(string failures);
}
