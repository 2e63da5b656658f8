using Patroni.Raft.Api.Contracts;

namespace Patroni.Raft.Cli.Client;

/// <summary>
/// A confirmation covers the situation that was shown. A question can stay open for hours, so the command reads the
/// situation again after the answer.
/// </summary>
/// <param name="cluster">The cluster.</param>
/// <param name="shown">The view from which the question was built.</param>
/// <param name="terminal">Asks the question.</param>
internal sealed class Confirmation(ClusterClient cluster, ClusterView shown, Terminal terminal)
{
    /// <summary>Asks yes or no.</summary>
    /// <exception cref="CliException">The answer is yes, but the cluster has changed.</exception>
    public async Task<bool> AskAsync(string question, CancellationToken cancellation)
    {
        if (!terminal.Confirm(question)) return false;
        await RequireUnchangedAsync(cancellation);
        return true;
    }

    /// <exception cref="CliException">The cluster is no longer as it was shown.</exception>
    public async Task RequireUnchangedAsync(CancellationToken cancellation) =>
        RequireSame(FactsOf(shown), FactsOf(await cluster.ReadAsync(cancellation)));

    /// <summary>Compares the statements on which a question was based with the present ones.</summary>
    /// <exception cref="CliException">They differ.</exception>
    public static void RequireSame(IReadOnlyList<string> shown, IReadOnlyList<string> present)
    {
        string[] added = [.. present.Except(shown)], ended = [.. shown.Except(present)];
        if (added.Length == 0 && ended.Length == 0) return;
        throw new CliException("The cluster has changed since the question was asked, so the command has stopped. "
            + "Repeat the command to confirm the present situation."
            + string.Concat(ended.Select(static fact => $"\n  before: {fact}"))
            + string.Concat(added.Select(static fact => $"\n  now:    {fact}")));
    }

    /// <summary>What decides the consequences of an action. Positions and lag change all the time, and are left out.</summary>
    private static List<string> FactsOf(ClusterView view)
    {
        List<string> facts = [.. view.All.Select(FactOf)];
        if (view.IsPaused) facts.Add("the cluster is paused");
        if (view.Document.Raft?.Upgrade is { } upgrade)
            facts.Add($"the upgrade to PostgreSQL {upgrade.To} is {(upgrade.RolledBack ? "rolled back" : "in effect")}");
        return facts;
    }

    private static string FactOf(ClusterMember member)
    {
        bool runs = ClusterView.AbsentSince(member) is null && member.State is "running" or "streaming" or "in archive recovery";
        return $"{member.Name} has the role {member.Role}, and is {(runs ? "running" : "not running")}";
    }
}
