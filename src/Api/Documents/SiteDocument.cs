using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Json;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>GET /site</c>: this side as this node knows it, and the other side as it answers now.</summary>
internal static class SiteDocument
{
    public static SiteResponse Build(StatusView view, RemoteAnswer? remote)
    {
        ClusterState state = view.State;
        InstanceStatus? postgres = view.Snapshot.Postgres;
        return new(
            Scope: view.Snapshot.Scope,
            Name: view.Snapshot.Self.Value,
            DatabaseSystemIdentifier: state.SystemIdentifier == 0 ? null : state.SystemIdentifier.ToString(),
            // Wished is what the configuration says; a primary has to stop before it is so.
            Follows: state.IsStandbyCluster ? "remote" : state.Following is not null ? "demoting" : "nobody",
            Leader: state.Leader?.Value,
            Timeline: postgres?.Timeline.Value,
            Position: postgres?.ReachedLsn.ToString(),
            Replayed: postgres is { InRecovery: true } ? view.Replayed.ToString() : null,
            // A promotion ends the delay, whoever asked for it: what was received and not replayed is not missing then.
            AppliesLate: Omitted.IfFalse(postgres is { AppliesLate: true }),
            ReplayedTimestamp: postgres?.ReplayTimestamp is { } at ? PythonTime.Text(at) : null,
            Streams: postgres is null ? null : postgres.Receiver is { IsStreaming: true },
            Token: DemotionToken.Of(state)?.ToString(),
            Remote: remote is null ? null : Remote(remote));
    }

    private static RemoteInfo Remote(RemoteAnswer remote) => remote.Status is { } status
        ? new(status.Address.ToString(), status.SystemIdentifier.ToString(), status.IsWritable, status.Timeline.Value,
            status.Position.ToString(), Refusal: remote.Refusal ?? remote.Silence)
        : new(Problem: new(remote.Problem), Refusal: remote.Refusal ?? remote.Silence);
}
