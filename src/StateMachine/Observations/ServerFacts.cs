using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>Questions about the observed PostgreSQL that several features ask.</summary>
public static class ServerFacts
{
    /// <summary>Whether PostgreSQL is up as a primary, whether or not it lets its agent ask.</summary>
    public static bool RunsAsPrimary(ServerView server) => server is PrimaryServer or ServerRefusing { Role: PostgresRole.Primary };

    /// <summary>
    /// Whether this data is not the cluster's: of another system, or there is no cluster yet. What people run with it is theirs. It is not armed, not fenced
    /// and not stopped, unless this node has proposed to adopt it. After a major upgrade or its rollback, the data of the other version is still the cluster's.
    /// </summary>
    public static bool IsStranger(ClusterState state, DataView data) =>
        data is PresentData { SystemIdentifier: var system } && system != state.SystemIdentifier && system != state.Upgrade?.OtherSystem;

    /// <summary>The one connection of that name; null when there is none or several, which PostgreSQL cannot tell apart.</summary>
    internal static ConnectedStandby? RowOf(PrimaryServer server, NodeName name)
    {
        ConnectedStandby? found = null;
        foreach (ConnectedStandby row in server.Standbys)
        {
            if (!ApplicationNames.Matches(name, row.ApplicationName)) continue;
            if (found is not null) return null;
            found = row;
        }
        return found;
    }
}
