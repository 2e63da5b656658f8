namespace Patroni.Raft.Cli.Client;

/// <summary>The address has led to another agent than the one that was meant. The request had no effect.</summary>
/// <param name="refusal">The agent that was reached, and the next step.</param>
internal sealed class MisdirectedException(string refusal) : HttpRequestException(HttpRequestError.ConnectionError, refusal);
