namespace Patroni.Raft.Agent.Node;

/// <summary>A node that can say which shared passwords it has loaded.</summary>
public interface ISecretsCheck
{
    /// <summary>The Raft password and, on a node with PostgreSQL, the passwords of its users.</summary>
    Task<LoadedSecret[]> CheckSecretsAsync(CancellationToken cancellation);
}
