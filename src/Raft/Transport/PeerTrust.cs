using System.Collections.Immutable;
using System.Net;
using System.Security.Authentication;

namespace Patroni.Raft.Raft.Transport;

/// <summary>
/// Whether the other members are of the same secret. A node with another password is not told from a dead network by anything else, and would
/// wait for a quorum for ever.
/// </summary>
internal static class PeerTrust
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(2);

    /// <summary>Whether a peer was reached and its certificate is not of our secret.</summary>
    public static bool IsStranger(Exception error) => error is AuthenticationException || error.InnerException is AuthenticationException;

    /// <summary>
    /// Throws when every other member was reached and none is of our secret: then this node is the one that is wrong. One stranger among others, or a
    /// member that does not answer, is no reason to stay away.
    /// </summary>
    /// <exception cref="RaftStartException">All others are strangers.</exception>
    public static async Task RequireAsync(ImmutableArray<EndPoint> others, RaftSecurity own, PeerRequestClient client, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(Limit);
        var asked = others.Select(member => IsStrangerAsync(member, client, limit.Token)).ToList();
        while (asked.Count > 0)
        {
            var answered = await Task.WhenAny(asked);
            if (!await answered)
            {
                return;
            }

            asked.Remove(answered);
        }

        if (!others.IsEmpty)
        {
            throw Refusal(others, own);
        }
    }

    /// <summary>Names the setting by which this node proves who it is: that is the one to look at.</summary>
    public static RaftStartException Refusal(IEnumerable<EndPoint> members, RaftSecurity own)
    {
        var others = string.Join(", ", members.Select(RaftAddress.Format));
        return new RaftStartException(RaftStartFailure.Configuration, Difference($"The other members ({others}) and this node", own));
    }

    /// <summary>Why a node could not be asked, in one sentence for the operator: the setting that differs, or that it does not answer.</summary>
    public static string WhyUnanswered(EndPoint peer, EndPoint self, RaftSecurity own, Exception error) => IsStranger(error)
        ? Difference($"{RaftAddress.Format(peer)} and {RaftAddress.Format(self)}", own)
        : $"{RaftAddress.Format(peer)} is unreachable on its Raft port: {ErrorText.Of(error)}";

    private static string Difference(string nodes, RaftSecurity own) => own is RaftSecurity.CertificateFiles files
        ? $"{nodes} do not trust each other's certificates: raft.tls.cafile ({files.CaFile}) must contain the CA that "
            + $"signed raft.tls.certfile ({files.CertificateFile}) and the certificates of all other nodes."
        : $"{nodes} differ in raft.password or in scope: both must be the same on all nodes. To change the password of a running cluster, "
            + "use raft.second_password (docs/security.md).";

    private static async Task<bool> IsStrangerAsync(EndPoint member, PeerRequestClient client, CancellationToken cancellation)
    {
        try
        {
            await client.GetFactsAsync(member, cancellation);
            return false;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return IsStranger(e);
        }
    }
}
