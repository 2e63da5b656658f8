using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// Changes the passwords of a running node. Open connections are kept, so a wrong password would show only at the next network fault, possibly as a lost
/// quorum. A change that removes a password is therefore tested first, on new connections. Callers make one change at a time.
/// </summary>
public sealed class RaftPasswordManager
{
    private const string Procedure = "Restore the previous raft.password, and change it with raft.second_password as described in docs/security.md.";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(3);
    private readonly RaftNode node;
    private readonly PeerTls tls;
    private readonly Func<PeerTls, PeerDialer> dialerOf;
    private volatile RaftSecurity.SharedPassword current;

    internal RaftPasswordManager(RaftNode node, RaftSecurity.SharedPassword first, PeerTls tls, Func<PeerTls, PeerDialer> dialerOf)
        => (this.node, current, this.tls, this.dialerOf) = (node, first, tls, dialerOf);

    private enum Answer
    {
        Accepted,
        Refused,
        Silent,
    }

    /// <summary>A fingerprint of each password in use. Guessing a password from it costs as much as from the TLS key.</summary>
    public string[] Fingerprints()
        => [.. DerivedSecrets.Of(current).Select(static secrets => Convert.ToHexStringLower(secrets.Derive("fingerprint", 4)))];

    /// <summary>Why this node must not use these passwords, as sentences for the operator; null if it may.</summary>
    /// <param name="password">The next <c>raft.password</c>.</param>
    /// <param name="second">The next <c>raft.second_password</c>.</param>
    /// <param name="nonVoters">The Raft addresses of the nodes without a vote.</param>
    public async Task<string?> WhyRefusedAsync(string password, string? second, IEnumerable<EndPoint> nonVoters)
    {
        var next = current with { Secret = password, Second = second };
        if (RaftOptionsValidator.WhyTooShort(next) is { } tooShort) return tooShort;
        if (current.All.All(next.All.Contains)) return null;

        using var trial = PeerTls.Create(next)!;
        var voters = node.Members;
        var answers = await Task.WhenAll(voters.Union(nonVoters).Select(async peer =>
            (Peer: peer, Answer: peer.Equals(node.SelfEndPoint) ? Answer.Accepted : await CompareAsync(peer, trial))));
        string Addresses(Answer answer) => string.Join(", ", answers.Where(one => one.Answer == answer).Select(one => RaftAddress.Format(one.Peer)));

        if (Addresses(Answer.Refused) is { Length: > 0 } lost)
            return $"This node would have no Raft password in common with {lost}. {Procedure}";
        return answers.Count(one => one.Answer == Answer.Accepted && voters.Contains(one.Peer)) > voters.Length / 2
            ? null
            : $"No majority of the voters confirmed the changed Raft password: {Addresses(Answer.Silent)} did not answer or accept it. "
                + "Reload again when those members run, and compare the passwords with `patroni-raft secrets`.";
    }

    /// <summary>Uses these passwords for new connections and for signatures.</summary>
    public void Use(string password, string? second)
    {
        var next = current with { Secret = password, Second = second };
        if (next == current) return;
        tls.Use(next);
        node.NodeKey!.Use(next);
        current = next;
    }

    /// <summary>A peer that refuses the present passwords too is not lost by the change, and must not block it.</summary>
    private async Task<Answer> CompareAsync(EndPoint peer, PeerTls trial)
    {
        var answer = await DialAsync(peer, trial);
        return answer == Answer.Refused && await DialAsync(peer, tls) == Answer.Refused ? Answer.Silent : answer;
    }

    private async Task<Answer> DialAsync(EndPoint peer, PeerTls with)
    {
        using var limit = new CancellationTokenSource(Limit);
        try
        {
            await using var stream = (await dialerOf(with).DialAsync(peer, ConnectionPurpose.Requests, limit.Token)).Stream;
            return Answer.Accepted;
        }
        catch (Exception e) when (PeerTrust.IsStranger(e))
        {
            return Answer.Refused;
        }
        catch (Exception e) when (e is IOException or SocketException or InvalidDataException or OperationCanceledException)
        {
            return Answer.Silent;
        }
    }
}
