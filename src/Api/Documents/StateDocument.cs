using System.Text.Json;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>GET /state</c>: the replicated state under the names of Patroni's keys, plus lifecycle, revision and peers.</summary>
internal static class StateDocument
{
    public static void Write(PythonJsonWriter writer, ClusterState state) => WriteServed(writer, (state, null));

    /// <summary>The same with what the node that is asked sees of the other site.</summary>
    public static void WriteServed(PythonJsonWriter writer, (ClusterState State, SiteView? Site) served)
    {
        ClusterState state = served.State;
        writer.BeginObject();
        writer.Key("initialize").Text(state.SystemIdentifier == 0 ? null : state.SystemIdentifier.ToString());
        writer.Key("leader").Text(state.Leader?.Value);
        WriteStatus(writer, state);
        WriteMembers(writer, state);
        writer.Key("config").Raw(state.Config.Json);
        writer.Key("config_version").Number(state.Config.Version);
        writer.Key("failover");
        WriteHandover(writer, state.Handover);
        WriteSync(writer, state.Sync);
        writer.Key("sync_set").Raw(JsonSerializer.SerializeToUtf8Bytes(state.Sync, StateJson.Default.SyncState));
        writer.Key("history");
        HistoryDocument.Write(writer, state);
        writer.Key("failsafe");
        if (state.FailsafeTopology.IsEmpty) writer.Null();
        else WriteFailsafe(writer, state);
        writer.Key("lifecycle").Raw(JsonSerializer.SerializeToUtf8Bytes(state.Leadership, StateJson.Told.Leadership));
        writer.Key("generation").Number(state.Generation);
        writer.Key("feature_level").Number(state.FeatureLevel);
        writer.Key("revision").Number(state.AppliedIndex);
        writer.Key("peers").BeginObject();
        foreach (Peer peer in state.Peers.Values)
        {
            writer.Key(peer.Name.Value).BeginObject();
            writer.Key("raft_address").Text(peer.RaftAddress);
            writer.Key("api_url").Text(peer.ApiUrl);
            writer.Key("kind").Text(peer.Kind == PeerKind.Witness ? "witness" : "data");
            if (peer.IsNonVoter) writer.Key("voter").Boolean(false);
            writer.EndObject();
        }
        writer.EndObject();
        if (state.Settings.Remote is { } remote) WriteRemote(writer, remote, served.Site);
        writer.EndObject();
    }

    private static void WriteRemote(PythonJsonWriter writer, RemotePrimary remote, SiteView? site)
    {
        writer.Key("standby_cluster").BeginObject();
        writer.Key("host").Text(remote.Host);
        writer.Key("slot").Text(remote.SlotName);
        if (site is not null)
        {
            writer.Key("receiver").Text(site.Receiver);
            if (site.LagBytes is { } lag) writer.Key("timeline").Number(site.Timeline.Value).Key("lag").Number(lag);
        }
        writer.EndObject();
    }

    public static void WriteFailsafe(PythonJsonWriter writer, ClusterState state)
    {
        writer.BeginObject();
        foreach ((NodeName node, string url) in state.FailsafeTopology) writer.Key(node.Value).Text(url);
        writer.EndObject();
    }

    private static void WriteStatus(PythonJsonWriter writer, ClusterState state)
    {
        writer.Key("status").BeginObject();
        writer.Key("optime").Number(StateReadings.LeaderLsn(state).Value);
        writer.Key("slots").BeginObject();
        foreach (SlotPosition slot in SlotPositions.OfCluster(state)) writer.Key(slot.Name).Number(slot.Position.Value);
        writer.EndObject();
        writer.Key("retain_slots").BeginArray();
        foreach (string slot in SlotPositions.Retained(state)) writer.Text(slot);
        writer.EndArray();
        writer.EndObject();
    }

    private static void WriteMembers(PythonJsonWriter writer, ClusterState state)
    {
        writer.Key("members").BeginObject();
        foreach (Member member in state.Members.Values)
            MemberKeyDocument.Write(writer.Key(member.Name.Value), state, member);
        writer.EndObject();
    }

    private static void WriteHandover(PythonJsonWriter writer, HandoverRequest? request)
    {
        if (request is null)
        {
            writer.Null();
            return;
        }
        writer.BeginObject();
        writer.Key("kind").Text(request.Kind == HandoverKind.Switchover ? "switchover" : "failover");
        if (request.Leader is { } leader) writer.Key("leader").Text(leader.Value);
        if (request.Candidate is { } candidate) writer.Key("member").Text(candidate.Value);
        if (request.ScheduledAtText is { } at) writer.Key("scheduled_at").Text(at);
        writer.Key("request").Number(request.RequestIndex);
        writer.EndObject();
    }

    private static void WriteSync(PythonJsonWriter writer, SyncState sync)
    {
        writer.Key("sync").BeginObject();
        writer.Key("leader").Text(sync.Leader?.Value);
        writer.Key("sync_standby").Text(sync.Standbys.IsEmpty ? null : string.Join(',', sync.Standbys.Select(static member => member.Node.Value)));
        writer.Key("quorum").Number(sync.Quorum);
        writer.Key("version").Number(sync.Version);
        writer.EndObject();
    }
}
