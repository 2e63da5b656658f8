namespace Patroni.Raft.StateMachine.Observations;

/// <summary>Host and port of a server that sends WAL.</summary>
/// <param name="Host">Host.</param>
/// <param name="Port">Port.</param>
public sealed record SenderAddress(string Host, int Port);
