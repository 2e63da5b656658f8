namespace Patroni.Raft.Agent;

/// <summary>The replicated log could not answer in time.</summary>
public sealed class ClusterUnavailableException(string message, Exception? cause = null) : Exception(message, cause);
