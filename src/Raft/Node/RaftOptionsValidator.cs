using System.Collections.Immutable;
using System.Net;

namespace Patroni.Raft.Raft.Node;

/// <summary>Checks options against each other before anything is touched.</summary>
internal static class RaftOptionsValidator
{
    private static readonly TimeSpan LowestElectionTimeout = TimeSpan.FromMilliseconds(50);

    /// <exception cref="RaftStartException">One sentence that names the setting.</exception>
    public static RaftOptions Validate(RaftOptions options)
    {
        if (options.Security is RaftSecurity.Open && !RaftAddress.IsLoopback(options.BindEndPoint))
        {
            throw Refuse(
                $"raft.bind_addr {options.BindEndPoint} is reachable from other machines, but the Raft port would be "
                    + "unprotected: set raft.password (generate one with `patroni-raft raft password`) or raft.tls, or "
                    + "listen on 127.0.0.1.");
        }

        if (options.SharesApiPort && (options.Security is RaftSecurity.Open || !options.Transports[0].BeginsWithHttp))
        {
            throw Refuse("raft.self_addr is the address of the REST API. A shared port needs raft.transport: http, and "
                + "raft.password or raft.tls.");
        }

        if (options.Security is RaftSecurity.SharedPassword passwords && WhyTooShort(passwords) is { } tooShort)
        {
            throw Refuse(tooShort);
        }

        if (options.ElectionTimeoutLower < LowestElectionTimeout || options.ElectionTimeoutUpper <= options.ElectionTimeoutLower)
        {
            throw Refuse(
                $"raft.election_timeout: the lower bound {options.ElectionTimeoutLower.TotalMilliseconds} ms must be at least"
                + $" {LowestElectionTimeout.TotalMilliseconds} ms and below the upper bound {options.ElectionTimeoutUpper.TotalMilliseconds} ms.");
        }

        ImmutableArray<EndPoint> initial = options.InitialMembers.IsDefaultOrEmpty ? [options.SelfEndPoint] : [.. options.InitialMembers.Distinct()];
        return options with { InitialMembers = initial };
    }

    /// <summary>The refusal of a password that is too short; null if there is none.</summary>
    public static string? WhyTooShort(RaftSecurity.SharedPassword passwords) => passwords.All.Any(static password => password.Length < 12)
        ? $"{(passwords.Secret.Length < 12 ? "raft.password" : "raft.second_password")} is shorter than 12 characters. "
            + "Generate a password with `patroni-raft raft password`."
        : null;

    /// <summary>Before a first formation only: later the log knows the members.</summary>
    /// <exception cref="RaftStartException">This node would form a group without itself.</exception>
    public static void RequireSelfAmongInitial(RaftOptions options)
    {
        if (!options.WantsVote)
        {
            throw Refuse("raft.voter is false and the Raft directory is empty, but a non-voter cannot be an initial member. Set "
                + "raft.join instead of raft.partner_addrs on this node, and leave it out of raft.partner_addrs on the other nodes.");
        }

        if (!options.InitialMembers.Contains(options.SelfEndPoint))
        {
            throw Refuse(
                $"raft.self_addr {RaftAddress.Format(options.SelfEndPoint)} is not among the initial members. To add this "
                    + "node to an existing Raft group, set raft.join.");
        }
    }

    private static RaftStartException Refuse(string message) => new(RaftStartFailure.Configuration, message);
}
