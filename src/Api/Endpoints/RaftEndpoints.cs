using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Api.Json;
using Patroni.Raft.Raft;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>The Raft group: requests between nodes (identity, joining) and of operators (members, transfer).</summary>
internal static class RaftEndpoints
{
    /// <summary>Names the API of the Raft leader when this node is not it and the request needs it.</summary>
    internal const string LeaderHeader = GroupJoiner.LeaderHeader;

    public static void MapRaft(this IEndpointRouteBuilder routes, ApiContext api, AccessControl access)
    {
        routes.MapNode(access, "GET", "/raft/identity", context => Identity(context, api));
        routes.MapNode(access, "POST", GroupJoiner.RequestPath, context => Join(context, api, isNonVoter: false));
        routes.MapNode(access, "POST", GroupJoiner.NonVoterPath, context => Join(context, api, isNonVoter: true));
        routes.MapRaftGroup(access, "GET", "/raft/members", context => Reply.Json(context, 200, PythonJsonWriter.ToBytes(api.Node, WriteMembers)));
        routes.MapRaftGroup(access, "POST", "/raft/members", context => Add(context, api));
        routes.MapRaftGroup(access, "DELETE", "/raft/members/{**member}", context => Remove(context, api));
        routes.MapRaftGroup(access, "POST", "/raft/transfer", context => Transfer(context, api));
        routes.MapRaftGroup(access, "POST", "/raft/expire", context => Expire(context, api));
    }

    private static Task Identity(HttpContext context, ApiContext api) =>
        Reply.Json(context, 200, PythonJsonWriter.ToBytes(api.Node.RaftIdentity, static (writer, identity) =>
    {
        writer.BeginObject();
        writer.Key("cluster_id").Text(identity.ClusterId);
        writer.Key("generation").Number(identity.Generation);
        writer.Key("address").Text(identity.Address);
        writer.Key("name").Text(identity.Name);
        writer.Key("scope").Text(identity.Scope);
        writer.EndObject();
    }));

    internal static void WriteMembers(PythonJsonWriter writer, INode node)
    {
        writer.BeginObject();
        writer.Key("cluster_id").Text(node.RaftIdentity.ClusterId);
        WriteNodes(writer.Key("members"), node.RaftMembers);
        // A list of its own, because clients count the entries of "members" as voters.
        if (node.RaftNonVoters is { Count: > 0 } nonVoters) WriteNodes(writer.Key("non_voters"), nonVoters);
        writer.EndObject();
    }

    private static void WriteNodes(PythonJsonWriter writer, IReadOnlyList<RaftMemberView> members)
    {
        writer.BeginArray();
        foreach (RaftMemberView member in members)
        {
            writer.BeginObject();
            writer.Key("name").Text(member.Name);
            writer.Key("address").Text(member.Address);
            writer.Key("role").Text(member.IsLeader ? "leader" : "follower");
            writer.Key("api_url").Text(member.ApiUrl);
            writer.Key("data").Boolean(member.HasData);
            writer.Key("last_seen_ms");
            if (member.LastSeenMs is { } ms) writer.Number(ms);
            else writer.Null();
            writer.EndObject();
        }
        writer.EndArray();
    }

    private static async Task Add(HttpContext context, ApiContext api)
    {
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: false);
        string? refusal = json.Refusal;
        string address = "";
        if (refusal is null) refusal = ReadText(json.Root, "address", out address) ?? UnknownField(json.Root, "address", "name");
        if (refusal is not null) await Reply.Text(context, 400, refusal);
        else await Done(context, api, await api.Node.AddRaftMemberAsync(address, context.RequestAborted));
    }

    private static async Task Remove(HttpContext context, ApiContext api)
    {
        const string stopped = "postgres_is_stopped";
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: true);
        if ((json.Refusal ?? UnknownField(json.Root, stopped, stopped)) is { } refusal)
        {
            await Reply.Text(context, 400, refusal);
            return;
        }
        string member = context.Request.RouteValues["member"] as string ?? "";
        await Done(context, api, await api.Node.RemoveRaftMemberAsync(member, IsTrue(json.Root, stopped), context.RequestAborted));
    }

    /// <summary>A node asks to be added: 200 when it was added, 412 when something must change first, 503 when it may ask again.</summary>
    private static async Task Join(HttpContext context, ApiContext api, bool isNonVoter)
    {
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: false);
        string? refusal = json.Refusal;
        string scope = "", name = "", address = "", apiUrl = "";
        if (refusal is null)
        {
            refusal = ReadText(json.Root, "scope", out scope) ?? ReadText(json.Root, "name", out name) ?? ReadText(json.Root, "address", out address)
                ?? ReadText(json.Root, "api_url", out apiUrl) ?? (RaftAddress.TryParse(address, out _) ? null : "address must be host:port.");
        }
        if (refusal is not null)
        {
            await Reply.Text(context, 400, refusal);
            return;
        }
        var peer = new Peer(new(name), address, apiUrl, IsTrue(json.Root, "witness") ? PeerKind.Witness : PeerKind.Data) { IsNonVoter = isNonVoter };
        ulong system = ReadText(json.Root, "system_identifier", out string text) is null && ulong.TryParse(text, out ulong given) ? given : 0;
        var applicant = new Applicant(scope, peer, IsTrue(json.Root, "knows_group")) { SystemIdentifier = system };
        Admission? admission = await api.Node.AdmitAsync(applicant, context.RequestAborted);
        if (admission is null) await Done(context, api, new(false, "This node is not the Raft leader. Send the request to the Raft leader."));
        else if (admission.Verdict == AdmissionVerdict.Add) await Reply.Text(context, 200, $"{name} is a member of the Raft group now");
        else await Reply.Text(context, admission.Verdict == AdmissionVerdict.Wait ? 503 : 412, admission.Reason);
    }

    private static bool IsTrue(JsonElement body, string name) => body.TryGetProperty(name, out JsonElement field) && field.ValueKind == JsonValueKind.True;

    private static async Task Transfer(HttpContext context, ApiContext api)
    {
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: false);
        string? refusal = json.Refusal;
        string to = "";
        if (refusal is null) refusal = ReadText(json.Root, "to", out to) ?? UnknownField(json.Root, "to", "to");
        if (refusal is not null) await Reply.Text(context, 400, refusal);
        else await Done(context, api, await api.Node.TransferRaftLeadershipAsync(to, context.RequestAborted));
    }

    /// <summary>The lease without end of a leader that cannot be asked is taken from it: the operator says that its PostgreSQL is stopped.</summary>
    private static async Task Expire(HttpContext context, ApiContext api)
    {
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: false);
        string? refusal = json.Refusal;
        string leader = "";
        if (refusal is null) refusal = ReadText(json.Root, "leader", out leader) ?? UnknownField(json.Root, "leader", "leader");
        if (refusal is not null)
        {
            await Reply.Text(context, 400, refusal);
            return;
        }
        ClusterState state = await api.ReadAsync(context.RequestAborted);
        if (state.Lease is not { } lease || lease.Holder.Value != leader)
        {
            await Reply.Text(context, 412, state.Leader is { } holder ? $"the leader is {holder}, not {leader}" : "the cluster has no leader");
            return;
        }
        (Outcome outcome, _) = await api.ProposeAsync(context, new ExpireLeader(lease.Epoch, lease.LastRenewalIndex, true));
        await Reply.Text(context, outcome.IsAccepted ? 200 : 412, outcome.IsAccepted ? $"the lease of {leader} was revoked" : outcome.Reason);
    }

    private static Task Done(HttpContext context, ApiContext api, OperationResult result)
    {
        if (result.Succeeded) return Reply.Text(context, 200, result.Message);
        string? leader = api.Node.Snapshot.Raft.Role == "leader" ? null : api.Node.RaftMembers.FirstOrDefault(static member => member.IsLeader)?.ApiUrl;
        if (string.IsNullOrEmpty(leader)) return Reply.Text(context, 503, result.Message);
        context.Response.Headers[LeaderHeader] = leader;
        return Reply.Text(context, 409, result.Message);
    }

    private static string? ReadText(JsonElement body, string name, out string value)
    {
        value = "";
        if (!body.TryGetProperty(name, out JsonElement field)) return $"{name} is missing.";
        if (field.ValueKind != JsonValueKind.String) return $"{name} must be text, not {RequestBody.Describe(field)}.";
        value = field.GetString()!;
        return value.Length == 0 ? $"{name} is empty." : null;
    }

    private static string? UnknownField(JsonElement body, string first, string second)
    {
        foreach (JsonProperty field in body.EnumerateObject())
            if (field.Name != first && field.Name != second) return $"Unknown field '{field.Name}'.";
        return null;
    }
}
