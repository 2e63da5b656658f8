using System.Collections.Immutable;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Output;

/// <summary>Orders members as a tree: replicas below the leader, or below the replica their <c>replicatefrom</c> tag names.</summary>
public static class Topology
{
    /// <summary>The members with their names indented by their depth.</summary>
    public static ImmutableArray<(string Name, ClusterMember Member)> Order(ImmutableArray<ClusterMember> members)
    {
        var leader = members.FirstOrDefault(ClusterView.IsLeader);
        var replicas = members.Where(m => !ClusterView.IsLeader(m)).Select(ClusterView.Name).ToHashSet(StringComparer.Ordinal);
        var leaderName = leader is null ? "" : leader.Name;
        string Parent(ClusterMember m) =>
            SettingReader.Text(m.Tags?["replicatefrom"]) is { Length: > 0 } from && from != m.Name && replicas.Contains(from)
                ? from
                : leaderName;
        var below = members.Where(m => !ClusterView.IsLeader(m)).ToLookup(Parent, StringComparer.Ordinal);

        var result = ImmutableArray.CreateBuilder<(string, ClusterMember)>();
        var seen = new HashSet<string>(StringComparer.Ordinal); // Tags can name each other in a circle.
        void Add(ClusterMember? member, string name, int level)
        {
            if (!seen.Add(name))
            {
                return;
            }

            if (member is not null)
            {
                result.Add((level == 0 ? name : new string(' ', (level - 1) * 2) + "+ " + name, member));
            }

            foreach (var child in below[name])
            {
                Add(child, child.Name, level + 1);
            }
        }

        Add(leader, leaderName, 0);
        foreach (var member in members.Where(m => !seen.Contains(m.Name)))
        {
            Add(member, member.Name, 1); // In a circle; shown rather than lost.
        }

        return result.ToImmutable();
    }
}
