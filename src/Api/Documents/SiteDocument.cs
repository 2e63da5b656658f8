using Patroni.Raft.Api.Json;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>GET /site</c>: this side as this node knows it, and the other side as it answers now.</summary>
internal static class SiteDocument
{
    public static void Write(PythonJsonWriter writer, (StatusView View, RemoteAnswer? Remote) sides)
    {
        (StatusView view, var remote) = sides;
        ClusterState state = view.State;
        InstanceStatus? postgres = view.Snapshot.Postgres;
        writer.BeginObject();
        writer.Key("scope").Text(view.Snapshot.Scope);
        writer.Key("name").Text(view.Snapshot.Self.Value);
        writer.Key("database_system_identifier")
            .Text(state.SystemIdentifier == 0 ? null : state.SystemIdentifier.ToString(System.Globalization.CultureInfo.InvariantCulture));
        // Wished is what the configuration says; a primary has to stop before it is so.
        writer.Key("follows").Text(state.IsStandbyCluster ? "remote" : state.Following is not null ? "demoting" : "nobody");
        writer.Key("leader").Text(state.Leader?.Value);
        if (postgres is not null)
        {
            writer.Key("timeline").Number(postgres.Timeline.Value);
            // What a promotion now would keep.
            writer.Key("position").Text(postgres.ReachedLsn.ToString());
            if (postgres.InRecovery) writer.Key("replayed").Text(view.Replayed.ToString());
            // A promotion ends the delay, whoever asked for it: what was received and not replayed is not missing then.
            if (postgres.AppliesLate) writer.Key("applies_late").Boolean(true);
            if (postgres.ReplayTimestamp is { } at) writer.Key("replayed_timestamp").Text(PythonTime.Text(at));
            writer.Key("streams").Boolean(postgres.Receiver is { IsStreaming: true });
        }
        if (DemotionToken.Of(state) is { } token) writer.Key("token").Text(token.ToString());
        if (remote is { } asked)
        {
            writer.Key("remote").BeginObject();
            if (asked.Status is { } status)
            {
                writer.Key("address").Text(status.Address.ToString());
                writer.Key("database_system_identifier").Text(status.SystemIdentifier.ToString(System.Globalization.CultureInfo.InvariantCulture));
                writer.Key("writable").Boolean(status.IsWritable);
                writer.Key("timeline").Number(status.Timeline.Value);
                writer.Key("position").Text(status.Position.ToString());
            }
            else
            {
                writer.Key("problem").Text(asked.Problem);
            }
            // It may take writes all the same.
            if (asked.Refusal is { } refusal) writer.Key("refusal").Text(refusal);
            writer.EndObject();
        }
        writer.EndObject();
    }
}
