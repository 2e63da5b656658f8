using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Raft;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>The Raft group: requests between nodes (identity, joining) and of operators (members, transfer).</summary>
internal static class RaftEndpoints
{
    /// <summary>Names the API of the Raft leader when this node is not it and the request needs it.</summary>
    internal const string LeaderHeader = GroupJoiner.LeaderHeader;

    public static Task Identity(HttpContext context, ApiContext api)
    {
        RaftIdentity own = api.Node.RaftIdentity;
        return Reply.Json(context, new RaftIdentityResponse(own.ClusterId, own.Generation, own.Address, own.Name, own.Scope));
    }

    public static Task Members(HttpContext context, ApiContext api) => Reply.Json(context, new RaftMembersResponse(
        api.Node.RaftIdentity.ClusterId, [.. api.Node.RaftMembers.Select(Info)], Omitted.IfEmpty(api.Node.RaftNonVoters.Select(Info))));

    public static async Task Links(HttpContext context, ApiContext api)
    {
        string NameOf(string address) => api.View.State.Peers.Values.FirstOrDefault(peer => peer.RaftAddress == address)?.Name.Value ?? address;
        IEnumerable<(string From, string To)> cut = await api.Node.FindCutLinksAsync().WaitAsync(context.RequestAborted);
        await Reply.Json(context, new RaftLinksResponse([.. cut.Select(link => new RaftLinkInfo(NameOf(link.From), NameOf(link.To)))]));
    }

    private static RaftMemberInfo Info(RaftMemberView member) =>
        new(member.Name, member.Address, member.IsLeader ? "leader" : "follower", member.ApiUrl, member.HasData, member.LastSeenMs);

    public static async Task Add(HttpContext context, ApiContext api)
    {
        if (await RequestFields.ReadAsync<AddVoterRequest>(context) is not { } request) return;
        await Done(context, api, await api.Node.AddRaftMemberAsync(request.Address, context.RequestAborted));
    }

    public static async Task Remove(HttpContext context, ApiContext api)
    {
        if (await RequestFields.ReadAsync<RemoveVoterRequest>(context) is not { } request) return;
        string member = context.Request.RouteValues["member"] as string ?? "";
        await Done(context, api, await api.Node.RemoveRaftMemberAsync(member, request.PostgresIsStopped == true, context.RequestAborted));
    }

    /// <summary>A node asks to be added: 200 when it was added, 412 when something must change first, 503 when it may ask again.</summary>
    public static async Task Join(HttpContext context, ApiContext api, bool isNonVoter)
    {
        if (await RequestFields.ReadAsync<JoinRequest>(context) is not { } request) return;
        if (!RaftAddress.TryParse(request.Address, out _))
        {
            await Reply.Text(context, 400, "address must be host:port.");
            return;
        }
        PeerKind kind = request.Witness == true ? PeerKind.Witness : PeerKind.Data;
        var peer = new Peer(new(request.Name), request.Address, request.ApiUrl, kind) { IsNonVoter = isNonVoter };
        ulong system = ulong.TryParse(request.SystemIdentifier, out ulong given) ? given : 0;
        var applicant = new Applicant(request.Scope, peer, request.KnowsGroup == true) { SystemIdentifier = system };
        Admission? admission = await api.Node.AdmitAsync(applicant, context.RequestAborted);
        if (admission is null) await Done(context, api, new(false, "This node is not the Raft leader. Send the request to the Raft leader."));
        else if (admission.Verdict == AdmissionVerdict.Add) await Reply.Text(context, 200, $"{request.Name} is a member of the Raft group now");
        else await Reply.Text(context, admission.Verdict == AdmissionVerdict.Wait ? 503 : 412, admission.Reason);
    }

    public static async Task Transfer(HttpContext context, ApiContext api)
    {
        if (await RequestFields.ReadAsync<TransferRequest>(context) is not { } request) return;
        await Done(context, api, await api.Node.TransferRaftLeadershipAsync(request.To, context.RequestAborted));
    }

    /// <summary>The lease without end of a leader that cannot be asked is taken from it: the operator says that its PostgreSQL is stopped.</summary>
    public static async Task Expire(HttpContext context, ApiContext api)
    {
        if (await RequestFields.ReadAsync<ExpireRequest>(context) is not { Leader: var leader }) return;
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
}
