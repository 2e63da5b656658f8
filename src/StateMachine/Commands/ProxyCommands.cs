using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Registers a proxy, or replaces the one with the same address. From feature level 9.</summary>
/// <param name="Proxy">The proxy. Its port for the replicas needs <see cref="FeatureLevels.ProfileLevel"/>.</param>
public sealed record SetProxy(ProxyHost Proxy) : Command
{
    internal override CommandTag Tag => Proxy.ReplicaPort == 0 ? CommandTag.SetProxy : CommandTag.SetProxyWithReplicaPort;

    internal override void Write(WireWriter w)
    {
        w.Text(Proxy.Address).Int32(Proxy.Port).Int32(Proxy.StatusPort)
            .Int32(Proxy.PoolerPort).Text(Proxy.Endpoint).Texts(Proxy.Servers).Texts(Proxy.Authorities);
        if (Proxy.ReplicaPort != 0) w.Int32(Proxy.ReplicaPort);
    }

    internal static SetProxy Read(ref WireReader r) =>
        new(new ProxyHost(r.Text(), r.Int32(), r.Int32(), r.Int32(), r.Text(), r.Texts(), r.Texts()));

    internal static SetProxy ReadWithReplicaPort(ref WireReader r) => new(Read(ref r).Proxy with { ReplicaPort = r.Int32() });
}

/// <summary>Forgets a proxy. From feature level 9.</summary>
/// <param name="Address">The address of its host.</param>
public sealed record RemoveProxy(string Address) : Command
{
    internal override CommandTag Tag => CommandTag.RemoveProxy;

    internal override void Write(WireWriter w) => w.Text(Address);

    internal static RemoveProxy Read(ref WireReader r) => new(r.Text());
}
