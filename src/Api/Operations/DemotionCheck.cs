using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Operations;

/// <summary>Tries the replication login that a demoted cluster would need, while its primary still accepts writes.</summary>
internal static class DemotionCheck
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(4);

    /// <summary>The plan with a warning, or a refusal.</summary>
    public static async Task<OperationPlan> RunAsync(
        ApiContext api, ClusterState state, OperationPlan.Ready plan, PatchConfig patch, CancellationToken cancellation)
    {
        DynamicConfiguration after = DynamicConfiguration.ReadAccepted(DynamicConfiguration.Patch(state.Config.Json, patch.PatchJson)!);
        if (api.Node is not ILocalNode { Configuration: { IsWitness: false } node } || after.Remote is not { Host.Length: > 0 } remote)
            return plan;
        Credentials login = AgentSettings.ForPostgres(node, after).RemoteReplication;
        Task<RemoteAnswer> asked = RemoteServers.FindAsync(remote, login, Limit, cancellation);
        // A demotion can be urgent, so it does not wait for a slow login.
        await Task.WhenAny(asked, Task.Delay(Limit, cancellation));
        RemoteAnswer answer = asked.IsCompleted ? await asked : new(null, $"no answer within {Limit.TotalSeconds} s");
        return new RemoteLogin(answer.Status?.SystemIdentifier, answer.Rejection, answer.Problem).Judge(plan, state, remote);
    }
}
