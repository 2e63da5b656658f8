using System.Security.Authentication;

namespace Patroni.Raft.Cli.Client;

/// <summary>How far a request to one node has come.</summary>
public enum NodeAccess
{
    /// <summary>The node has responded, possibly with an error that does not concern access.</summary>
    Granted,

    /// <summary>No agent serves requests at the address, as far as this machine can tell.</summary>
    Down,

    /// <summary>An agent runs, but the TLS handshake has failed, usually because this machine lacks the CA.</summary>
    Untrusted,

    /// <summary>An agent runs, but has refused the credentials or the address of this command.</summary>
    Unauthorized,

    /// <summary>The node's address leads to another agent, so nothing is known about the node.</summary>
    Misdirected,
}

/// <summary>
/// The result of a request to one node. Only this type tells a node that is down from one that this command may not
/// ask. A command must not count the latter as lost, or advise its repair.
/// </summary>
/// <param name="Answer">The response; null if there is none.</param>
/// <param name="Failure">Why there is no response, with the next step; empty if there is one.</param>
public sealed record NodeReply(ApiAnswer? Answer, string Failure)
{
    /// <summary>How far the request has come.</summary>
    public NodeAccess Access { get; private init; } = Answer switch
    {
        null => NodeAccess.Down,
        { Status: 401 or 403 } => NodeAccess.Unauthorized,
        _ => NodeAccess.Granted,
    };

    /// <summary>Why the expected content is missing, with the next step.</summary>
    public string Cause => Answer is null ? Failure : RequestFailure.Of(Answer);

    /// <summary>The cause if an agent runs but this command cannot ask the node; null otherwise.</summary>
    public string? Denial => Access is NodeAccess.Untrusted or NodeAccess.Unauthorized or NodeAccess.Misdirected ? Cause : null;

    /// <summary>The body as a record; null without a response, for an error status, or for other content.</summary>
    public T? As<T>() where T : class => Answer?.As<T>();

    /// <summary>A request that got no response.</summary>
    internal static NodeReply Of(Uri node, Exception error) => new(null, RequestFailure.Of(node, error))
    {
        Access = error is MisdirectedException ? NodeAccess.Misdirected
            : error.InnerException is AuthenticationException ? NodeAccess.Untrusted
            : NodeAccess.Down,
    };
}
