using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Hosting;

/// <summary>
/// Refuses a request that names another member or cluster, on every route. A request without names, as Patroni's tools
/// and load balancers send it, is served.
/// </summary>
internal static class AddresseeCheck
{
    public static Func<RequestDelegate, RequestDelegate> Middleware(INode node) => next => context =>
    {
        (string? cluster, string? member) = (Read(context, Addressee.ClusterHeader), Read(context, Addressee.MemberHeader));
        if (cluster is null && member is null) return next(context);
        NodeSnapshot self = node.Snapshot;
        return new Addressee(cluster, member).WhyNot(self.Scope, self.Self.Value) is { } refusal
            ? Reply.Text(context, StatusCodes.Status421MisdirectedRequest, refusal, ReplyCodes.Misdirected)
            : next(context);
    };

    private static string? Read(HttpContext context, string header) =>
        context.Request.Headers[header].ToString() is { Length: > 0 } value ? Uri.UnescapeDataString(value) : null;
}
