using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /agent</c> and <c>POST /agent/restart</c> (ours).</summary>
internal static class AgentEndpoints
{
    public static Task Get(HttpContext context, ApiContext api)
    {
        AgentRestart? restart = (api.Node as VoterAgent)?.AgentRestart;
        return Reply.Json(context, new AgentResponse(VoterAgent.Version, restart?.StartedMs ?? 0, restart?.IsReady == true));
    }

    public static async Task Restart(HttpContext context, ApiContext api)
    {
        AgentRestartRequest? request = context.Request is { ContentLength: null or 0, Headers.TransferEncoding.Count: 0 }
            ? new()
            : await RequestFields.ReadTypedAsync<AgentRestartRequest>(context);
        if (request is null) return;
        if (request.Timeout is < 1 or > AgentRestartRequest.MaxSeconds)
        {
            await Reply.Text(context, 400, $"timeout must be from 1 to {AgentRestartRequest.MaxSeconds} seconds");
            return;
        }
        TimeSpan limit = TimeSpan.FromSeconds(request.Timeout ?? AgentRestartRequest.DefaultSeconds);
        string? obstacle = api.Node is VoterAgent agent
            ? await agent.AgentRestart.RequestAsync(limit, () => api.Node.Snapshot.Reason, context.RequestAborted)
            : "this node has no agent process";
        await (obstacle is null ? Reply.Text(context, 202, "the agent is restarting") : Reply.Text(context, 409, $"the agent was not restarted: {obstacle}"));
    }
}
