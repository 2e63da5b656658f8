using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>Sends the requests of a proxy to the members in turn.</summary>
/// <param name="token">A join token, or a secret of <see cref="ProxySecrets"/> in the form of a token.</param>
/// <param name="members">The REST APIs to try.</param>
/// <param name="terminal">Receives the reasons of waits.</param>
internal sealed class ProxyClient(JoinToken token, IEnumerable<Uri> members, Terminal terminal)
{
    private Uri[] nodes = [.. members.Append(token.Api).Distinct()];

    public string Scope => token.Scope;

    public bool IsMember { get; private init; }

    public Uri FirstNode => nodes[0];

    /// <summary>The client of a machine that has the configuration of a member. Null on any other machine.</summary>
    public static ProxyClient? OfMember(FoundCluster cluster, Terminal terminal)
    {
        if (cluster is not { RaftPassword: { } password, Scope: { } scope, Urls.IsEmpty: false }) return null;

        RaftSecurity security = RaftSecurity.Password(password, scope);
        string fingerprint = JoinChannel.Fingerprint(JoinChannel.GroupKeys(security).First());
        return new(new(scope, cluster.Urls[0], fingerprint, ProxySecrets.OfOperator(security)[0]), cluster.Urls, terminal)
        { IsMember = true };
    }

    /// <exception cref="CliException">The cluster refuses, or does not answer.</exception>
    public async Task<ProxyReply> SendAsync(ProxyRequest request, CancellationToken cancellation)
    {
        using var api = new ApiClient([], Inspector.Anonymous, insecure: true, "");
        var inspector = new Inspector(api, token);
        for (var patience = new Patience(TimeSpan.FromSeconds(15), terminal); ;)
        {
            List<string> failures = [];
            foreach (Uri node in nodes)
            {
                (ProxyReply? reply, string failure) = await inspector.AskAsync(node, request, cancellation);
                failures.Add(failure);
                if (reply is null) continue;

                nodes = [.. reply.Members.Select(static one => ClusterView.BaseAddress(one.ApiUrl)!).Prepend(node).Distinct()];
                return reply;
            }
            await patience.PauseAsync(string.Join(' ', failures), "To ask another member, add -d http://HOST:PORT.", cancellation);
        }
    }
}
