using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Verbs;

namespace Patroni.Raft.Cli.Restoring;

/// <summary>Shows the operation that brings the replicas to the restored timeline.</summary>
internal static class ReplicaPhase
{
    /// <summary>Returns when all running members follow the new timeline. Without an operation, only says what the operator must check.</summary>
    /// <exception cref="CliException">The operation failed or was cancelled.</exception>
    public static async Task FollowAsync(ClusterClient cluster, OperationInfo? operation, Terminal terminal, CancellationToken cancellation)
    {
        var (told, recloned) = ((string?)null, new HashSet<string>(StringComparer.Ordinal));
        Task Show(OperationInfo now)
        {
            foreach (var member in (now.Recloned ?? []).Where(recloned.Add)) terminal.Output.WriteLine($"{member} cannot be rewound and is being re-cloned.");
            // The text in parentheses is the member's progress, which changes at every look.
            if (now.WaitingFor?.Split(" (")[0] is { } reason && reason != told) terminal.Output.WriteLine($"Waiting for {told = reason} ...");
            return Task.CompletedTask;
        }

        if (operation is not null)
        {
            await Show(OperationDisplay.RequireSuccess(await new OperationClient(cluster).FollowAsync(operation, Show, null, cancellation)));
        }

        var view = await cluster.ReadAsync(cancellation);
        foreach (var member in view.All.Where(member => ClusterView.AbsentSince(member) is not null || (operation is null && !ClusterView.IsLeader(member))))
        {
            terminal.Output.WriteLine($"{member.Name} {(ClusterView.AbsentSince(member) is null ? "will be rewound" : "is not reporting and will be rewound when it returns")}. "
                + $"If 'list' then shows that the rewind failed, run: patroni-raft reinit {view.Scope} {member.Name} --from-leader");
        }
    }
}
