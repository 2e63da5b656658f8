namespace Patroni.Raft.Cli.Client;

/// <summary>The node is waiting for its Raft group. It serves no request yet, so a client turns to the next node.</summary>
/// <param name="reason">What the node is waiting for.</param>
internal sealed class NodeWaitingException(string reason) : HttpRequestException(HttpRequestError.ConnectionError, reason);
