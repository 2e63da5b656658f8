using System.Collections.Immutable;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Poolers;

/// <summary>Adds the poolers from <c>proxy setup</c> to those of the node's file.</summary>
public static class ManagedPoolers
{
    /// <summary>All poolers of a node. Null if there is none.</summary>
    public static PoolerSettings? Of(NodeConfiguration node, ImmutableArray<ProxyHost> proxies)
    {
        ProxyHost[] pooling = [.. proxies.Where(static proxy => proxy.PoolerPort != 0)];
        if (pooling.Length == 0 || node.Raft.Password is not { } password) return node.Pooler;

        RaftSecurity security = RaftSecurity.Password(password, node.Scope, node.Raft.SecondPassword);
        PoolerSettings own = node.Pooler ?? PoolerSettings.From(node.Document.Section("pooler").With("hosts", new SettingList([])), "/")!;
        return new([.. own.Hosts.Union(pooling.Select(AddressOf))], own.User, own.Databases, own.PauseTimeout, own.ResumeTimeout)
        {
            Managed = pooling.ToImmutableDictionary(AddressOf, proxy => LoginAt(proxy, node, security)),
        };
    }

    private static PostgresAddress AddressOf(ProxyHost proxy) => new(proxy.Address, proxy.PoolerPort);

    private static Credentials LoginAt(ProxyHost proxy, NodeConfiguration node, RaftSecurity security)
    {
        string[] passwords = ProxySecrets.OfProxy(security, proxy.Address);
        var login = new Credentials
        {
            Username = PoolerRoles.NameOf(node.Scope, proxy.Address),
            Password = passwords[0],
            SecondPassword = passwords.ElementAtOrDefault(1),
        };
        string roots = new TlsDirectory(node.Raft.DataDirectory).RootsFile;
        return proxy.Authorities.IsEmpty ? login
            : login with { Options = login.Options.Add("sslmode", "verify-full").Add("sslrootcert", roots) };
    }
}
