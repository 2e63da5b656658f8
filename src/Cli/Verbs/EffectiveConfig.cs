using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>Collects the inputs of <c>show-config --effective</c>.</summary>
internal static class EffectiveConfig
{
    public static async Task<IReadOnlyList<EffectiveSetting>> ListAsync(
        ClusterClient cluster, NodeConfiguration node, DynamicConfiguration dynamic, Terminal terminal, CancellationToken cancellation)
    {
        if (node.IsWitness) return EffectiveSettings.List(node, dynamic);
        ApiAnswer answer = await cluster.Api.GetAsync("/state", cancellation);
        ClusterState? state = answer.IsSuccess ? ReplicatedState.Parse(answer.Body) : null;
        PostgresSettings settings = AgentSettings.ForPostgres(node, dynamic);
        ServerFiles? files = ServerFiles.Read(settings);
        if (files is null)
        {
            terminal.Error.WriteLine($"Warning: {settings.DataDir} is empty or unreadable, so ALTER SYSTEM and PostgreSQL's own "
                + $"files are left out. To include them, run this command on {node.Name} with sudo.");
            int major = state?.Members.GetValueOrDefault(node.Name)?.Report.ServerVersion / 10_000 ?? 0;
            bool isStandby = state is not null && (state.Leader != node.Name || dynamic.IsStandbyCluster);
            files = new(major > 0 ? major : EffectiveSettings.AssumedMajorVersion, isStandby);
        }
        else if (node.Tls is { } tls)
        {
            node = node.With(tls.With(OwnCertificate.Read(settings)));
        }

        // GET /state does not say whether the demotion of a standby cluster has ended.
        ClusterFacts facts = state is null ? default
            : ClusterFacts.Of(node, state) with { IsStandbyLeader = dynamic.IsStandbyCluster && state.Leader == node.Name };
        return EffectiveSettings.List(node, dynamic, facts, files);
    }
}
