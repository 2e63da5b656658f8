using System.Net.Sockets;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Node;

/// <summary>
/// Sends a request to this member's own advertised REST address, and reports if another agent answers. Silence proves
/// nothing, because a node behind NAT may not reach its own address.
/// </summary>
internal sealed class OwnAddressMonitor(BackgroundJobs jobs)
{
    private const long PauseMs = 30_000, RetryMs = 5_000;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(15);

    private readonly BackgroundJob<bool> job = jobs.Create<bool>("the probe of this member's own address");
    private HostPort? probed;

    /// <summary>Starts a probe if one is due, and returns the result of the last one.</summary>
    public MemberProblem? Look(NodeConfiguration node, CancellationToken ending)
    {
        (HostPort advertised, HostPort listen) = (node.RestApi.ConnectAddress, node.RestApi.Listen);
        if (advertised != probed) job.Reset();
        probed = advertised;
        bool isOwnSocket = advertised == listen
            || (listen.IsWildcard && advertised == new HostPort(node.Raft.SelfAddress.Host, listen.Port));
        if (isOwnSocket) return null;

        job.Start(job.Last is { Value: false } ? PauseMs : RetryMs, cancellation => ReachesAnotherAsync(node, cancellation), ending);
        return job.Last is not { Value: true } ? null : new(ProblemCodes.WrongAddress,
            $"another agent answers at this member's REST API address {advertised}; correct restapi.connect_address");
    }

    /// <summary>The request carries no secret, so the certificate is not verified.</summary>
    private static async Task<bool> ReachesAnotherAsync(NodeConfiguration node, CancellationToken cancellation)
    {
        try
        {
            SocketsHttpHandler handler =
                new() { AllowAutoRedirect = false, UseProxy = false, SslOptions = NodeRequestTls.Of(node.Ctl, insecure: true) };
            using HttpClient http = new(handler) { Timeout = Limit };
            using HttpRequestMessage request = new(HttpMethod.Head, node.Ctl.Secure(new($"{node.RestApi.Url}/liveness")));
            new Addressee(node.Scope, node.Name.Value).AddTo(request.Headers);
            using HttpResponseMessage response = await http.SendAsync(request, cancellation);
            return await Addressee.RefusalAsync(response, cancellation) is not null;
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested
            && error is HttpRequestException or SocketException or IOException or OperationCanceledException or UriFormatException)
        {
            return false;
        }
    }
}
