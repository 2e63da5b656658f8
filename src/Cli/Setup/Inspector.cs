using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Setup;

/// <summary>A member's inspection, or the reason why there is none.</summary>
/// <param name="Report">The member's report.</param>
/// <param name="Failure">The cause, if there is no report.</param>
/// <param name="Status">The HTTP status; 0 if the member did not respond.</param>
internal sealed record Inspected(InspectionResponse? Report, string Failure, int Status)
{
    /// <summary>How far the request has come.</summary>
    public NodeAccess Access { get; init; }

    /// <summary>How far the member's clock is at least ahead of this machine's. Negative if it is behind.</summary>
    public long ClockOffsetMs { get; init; }
}

/// <summary>Asks members for inspections: with signed requests, or with a join token in encrypted requests.</summary>
/// <param name="api">The HTTP client.</param>
/// <param name="token">The token, on a machine that does not have the cluster's secret yet.</param>
/// <param name="claim">The random value of this join.</param>
internal sealed class Inspector(ApiClient api, JoinToken? token = null, string claim = "")
{
    private const int LongestQuote = 400;
    private static readonly TimeSpan ShortLimit = TimeSpan.FromSeconds(15), FullLimit = TimeSpan.FromSeconds(60);
    private JoinChannel? channel;

    /// <summary>The token authenticates the cluster, so a new machine needs no CA for a REST API with TLS.</summary>
    public static CtlSettings Anonymous { get; } =
        new() { Authentication = null, Insecure = true, CaCert = null, CertFile = null, KeyFile = null, KeyFilePassword = null };

    /// <summary>Whether a member has shown the key that belongs to the token.</summary>
    public bool HasChannel => channel is not null;

    public async Task<Inspected> InspectAsync(Uri node, InspectionRequest request, CancellationToken cancellation)
    {
        TimeSpan limit = request.Full ? FullLimit : ShortLimit;
        long sentMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        NodeReply reply = token is null
            ? await api.TrySendAsync(node, HttpMethod.Post, "/raft/inspection", ApiJson.ToTree(request), limit, cancellation)
            : await EnrollAsync(node, new(token.Secret, claim, request), limit, cancellation);
        if (reply.Answer is not { } answer) return new(null, reply.Failure, 0) { Access = reply.Access };
        if ((token is null ? answer.As<InspectionResponse>() : Open(answer)?.Inspection) is not { } report)
            return new(null, Describe(node, answer), answer.Status) { Access = reply.Access };
        long receivedMs = Math.Max(sentMs, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        return new(report, "", answer.Status) { ClockOffsetMs = report.UnixMs - Math.Clamp(report.UnixMs, sentMs, receivedMs) };
    }

    /// <summary>Spends a use of the token, and returns the settings and secrets for the new node.</summary>
    /// <exception cref="CliException">The member refuses or does not respond.</exception>
    public async Task<SettingMap> RedeemAsync(Uri node, string name, bool isWitness, CancellationToken cancellation)
    {
        (ApiAnswer? answer, string failure) = await EnrollAsync(node, new(token!.Secret, claim, null, name, isWitness), FullLimit, cancellation);
        return answer is null ? throw new CliException($"{failure} Repeat the command; that needs no further use of the token.")
            : Open(answer)?.Settings ?? throw new CliException(Describe(node, answer));
    }

    /// <summary>Sends the request of a proxy. Returns the reply, or why another attempt or another member is needed.</summary>
    /// <exception cref="CliException">The member refuses.</exception>
    public async Task<(ProxyReply? Reply, string Failure)> AskAsync(Uri node, ProxyRequest request, CancellationToken cancellation)
    {
        (ApiAnswer? answer, string failure) = await EnrollAsync(node, new(token!.Secret, claim, new(), Proxy: request),
            request.Step == ProxyStep.Describe ? ShortLimit : FullLimit, cancellation);
        if (answer is { Status: ProxyRequest.UnfinishedStatus }) return await AskAsync(node, request, cancellation);
        if (answer is null or { Status: 503 }) return (null, answer is null ? failure : Describe(node, answer));
        return (Open(answer)?.Proxy ?? throw new CliException(Describe(node, answer)), "");
    }

    /// <summary>Describes a response that is not the expected one. Its text is not authenticated, so only a plain line is shown.</summary>
    public static string Describe(Uri node, ApiAnswer answer)
    {
        string body = answer.Body.Trim();
        if (answer.IsSuccess) return $"The response of {node.Authority} is not from an agent of this cluster. Check the address and the network.";
        return answer.Status is 405 or 501 || body.Length is 0 or > LongestQuote || body[0] is '<' or '{' || body.Any(char.IsControl)
            ? $"{node.Authority} returned HTTP {answer.Status}. {RequestFailure.VersionAdvice}"
            : $"{node.Authority} refused the request: {body}";
    }

    private EnrollmentResult? Open(ApiAnswer answer) =>
        answer.As<EnrollmentResponse>() is { } response && channel?.Open(response.Message) is { } text ? ApiJson.Read<EnrollmentResult>(text) : null;

    private async Task<NodeReply> EnrollAsync(Uri node, Enrollment enrollment, TimeSpan limit, CancellationToken cancellation)
    {
        // All members have the same key, so the first request opens the channel for all of them.
        if (channel is null)
        {
            NodeReply reply = await api.TrySendAsync(node, HttpMethod.Get, $"/raft/keys/{token!.Fingerprint}", null, limit, cancellation);
            channel = reply.As<GroupKeyResponse>() is { } key ? JoinChannel.Connect(token, key.PublicKey) : null;
            if (channel is null) return reply;
        }
        var request = new EnrollmentRequest(token!.Fingerprint, channel.PublicKey, channel.Seal(ApiJson.ToBytes(enrollment)));
        return await api.TrySendAsync(node, HttpMethod.Post, "/raft/enrollment", ApiJson.ToTree(request), limit, cancellation);
    }
}
