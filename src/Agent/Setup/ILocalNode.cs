using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres;

namespace Patroni.Raft.Agent.Setup;

/// <summary>The settings of the agent, for the routes that inspect a node and admit a new one.</summary>
public interface ILocalNode
{
    /// <summary>The node's configuration in effect.</summary>
    NodeConfiguration Configuration { get; }

    /// <summary>The settings of its PostgreSQL. Null on a witness.</summary>
    PostgresSettings? Postgres { get; }
}
