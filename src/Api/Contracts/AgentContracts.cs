using System.Text.Json.Serialization;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /agent</c>.</summary>
public sealed record AgentResponse(
    [Doc("The version of the running agent.")] string Version,
    [Doc("A number that changes with every start of the agent.")] long Run,
    [Doc("Whether the agent has caught up with the Raft log, and renews its lease if it has one.")] bool Ready);

/// <summary><c>POST /agent/restart</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record AgentRestartRequest(
    [Doc("Seconds by which the leader's lease is extended, from 1 to 86400. The default is 300.")] int? Timeout = null) : IApiRequest
{
    /// <summary>The default and the maximum of <see cref="Timeout"/>.</summary>
    public const int DefaultSeconds = 300, MaxSeconds = 86_400;
}
