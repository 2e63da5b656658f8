using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Outcome HoldClients(ApplyContext context, HoldClients c)
    {
        ImmutableArray<string> poolers = [.. c.Poolers.Select(Limits.Brief).Distinct()], routes = [.. c.Routes.Select(Limits.Brief).Distinct()];
        var hold = new ClientHold(context.Index, c.RequestIndex, c.Node, context.State.Lease?.Epoch ?? default, poolers, routes);
        return context.MoveClients(ClientTrigger.Hold, hold, new ClientsHeld(c.Node, poolers)) ?? context.Accept();
    }

    private static Outcome ReportResumed(ApplyContext context, ReportResumed c)
    {
        ClientHold? hold = context.State.HeldClients;
        ImmutableArray<string> left = hold?.Poolers.Remove(Limits.Brief(c.Pooler)) ?? [];
        Outcome? refusal = left.IsEmpty
            ? context.MoveClients(ClientTrigger.ResumeAll, null, new ClientsResumed(c.Node))
            : context.MoveClients(ClientTrigger.ResumeSome, hold! with { Poolers = left }, null);
        return refusal ?? context.Accept();
    }
}
