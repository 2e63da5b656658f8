using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>Sends the requests of a proxy to the members in turn.</summary>
/// <param name="tokens">A join token, or secrets of <see cref="ProxySecrets"/> in the form of tokens. A member may know only one.</param>
/// <param name="members">The REST APIs to try.</param>
/// <param name="terminal">Receives the reasons of waits.</param>
internal sealed class ProxyClient(JoinToken[] tokens, IEnumerable<Uri> members, Terminal terminal)
{
    private Uri[] nodes = [.. members.Append(tokens[0].Api).Distinct()];

    public string Scope => tokens[0].Scope;

    public bool IsMember { get; private init; }

    public Uri FirstNode => nodes[0];

    /// <summary>The client of a machine that has the configuration of a member. Null on any other machine.</summary>
    public static ProxyClient? OfMember(FoundCluster cluster, Terminal terminal)
    {
        if (cluster is not { RaftPassword: { } password, Scope: { } scope, Urls.IsEmpty: false }) return null;

        RaftSecurity security = RaftSecurity.Password(password, scope);
        var token = new JoinToken(scope, cluster.Urls[0], ProxySecrets.Fingerprints(security)[0], ProxySecrets.OfOperator(security)[0]);
        return new([token], cluster.Urls, terminal) { IsMember = true };
    }

    /// <exception cref="CliException">The cluster refuses, or does not answer.</exception>
    public async Task<ProxyReply> SendAsync(ProxyRequest request, CancellationToken cancellation)
    {
        for (var patience = new Patience(TimeSpan.FromSeconds(15), terminal); ;)
        {
            (ProxyReply? reply, string failure) = await TrySendAsync(request, cancellation);
            if (reply is not null) return reply;
            await patience.PauseAsync(failure, "To ask another member, add -d http://HOST:PORT.", cancellation);
        }
    }

    /// <summary>Asks each member once. Returns the reply, or why a later attempt is needed.</summary>
    /// <exception cref="CliException">The cluster refuses.</exception>
    public async Task<(ProxyReply? Reply, string Failure)> TrySendAsync(ProxyRequest request, CancellationToken cancellation)
    {
        using var api = new ApiClient([], Inspector.Anonymous, insecure: true, "");
        List<string> failures = [];
        foreach (Uri node in nodes)
        {
            (ProxyReply? reply, string failure) = await AskAsync(api, node, request, cancellation);
            failures.Add(failure);
            if (reply is null) continue;

            nodes = [.. reply.Members.Select(static one => ClusterView.BaseAddress(one.ApiUrl)).OfType<Uri>().Prepend(node).Distinct()];
            return (reply, "");
        }
        return (null, string.Join(' ', failures));
    }

    private async Task<(ProxyReply?, string)> AskAsync(ApiClient api, Uri node, ProxyRequest request, CancellationToken cancellation)
    {
        for (int index = 0; ; index++)
        {
            var inspector = new Inspector(api, tokens[index]);
            try
            {
                return await inspector.AskAsync(node, request, cancellation);
            }
            catch (CliException) when (!inspector.HasChannel && index + 1 < tokens.Length)
            {
                // The member no longer has the Raft password of this token.
            }
        }
    }
}
