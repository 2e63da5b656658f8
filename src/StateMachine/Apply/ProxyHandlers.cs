using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Apply;

/// <summary>Keeps the list of proxies. A repeated command changes nothing.</summary>
internal static class ProxyHandlers
{
    public static Outcome Set(ApplyContext context, SetProxy c)
    {
        if (RefuseBelowLevel(context) is { } refusal) return refusal;
        ProxyHost? known = ProxyRules.Find(context.State, c.Proxy.Address);
        if (known?.Version() == c.Proxy.Version()) return context.Accept();

        ImmutableArray<ProxyHost> all = context.State.Proxies ?? [];
        context.State = context.State with { Proxies = known is null ? all.Add(c.Proxy) : all.Replace(known, c.Proxy) };
        context.Record("proxy.set", new ProxyChanged(c.Proxy.Address, Removed: false));
        return context.Accept();
    }

    public static Outcome Remove(ApplyContext context, RemoveProxy c)
    {
        if (RefuseBelowLevel(context) is { } refusal) return refusal;
        if (ProxyRules.Find(context.State, c.Address) is not { } known) return context.Accept();

        ImmutableArray<ProxyHost> left = context.State.Proxies!.Value.Remove(known);
        context.State = context.State with { Proxies = left.IsEmpty ? null : left };
        context.Record("proxy.remove", new ProxyChanged(c.Address, Removed: true));
        return context.Accept();
    }

    private static Outcome? RefuseBelowLevel(ApplyContext context) => context.State.FeatureLevel < ProxyRules.Level
        ? context.Reject(OutcomeCode.FeatureLevel, Why.ProxyHostsLater.Of(context.State.FeatureLevel, ProxyRules.Level))
        : null;
}
