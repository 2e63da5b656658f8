using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Registers a proxy, or replaces the one with the same address. From feature level 9.</summary>
/// <param name="Proxy">The proxy.</param>
public sealed record SetProxy(ProxyHost Proxy) : Command
{
    internal override CommandTag Tag => CommandTag.SetProxy;

    internal override void Write(WireWriter w) => w.Text(Proxy.Address).Int32(Proxy.Port).Int32(Proxy.StatusPort)
        .Int32(Proxy.PoolerPort).Text(Proxy.Endpoint).Texts(Proxy.Servers).Texts(Proxy.Authorities);

    internal static SetProxy Read(ref WireReader r) =>
        new(new ProxyHost(r.Text(), r.Int32(), r.Int32(), r.Int32(), r.Text(), r.Texts(), r.Texts()));
}

/// <summary>Forgets a proxy. From feature level 9.</summary>
/// <param name="Address">The address of its host.</param>
public sealed record RemoveProxy(string Address) : Command
{
    internal override CommandTag Tag => CommandTag.RemoveProxy;

    internal override void Write(WireWriter w) => w.Text(Address);

    internal static RemoveProxy Read(ref WireReader r) => new(r.Text());
}
