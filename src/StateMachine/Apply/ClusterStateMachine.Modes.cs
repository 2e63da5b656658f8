using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Outcome SetMode(ApplyContext context, SetNodeMode c)
    {
        var order = new ModeOrder(context.UnixMs, c.UntilUnixMs, context.By?.Name ?? "", context.By?.Reason ?? "", context.Index);
        return context.MoveMode(ModeTrigger.Set, c.Node, c.Mode, order, new NodeModeSet(c.Node, c.Mode, order))
            // An election may have waited for nobody else.
            ?? (c.Mode == NodeMode.Fence && context.State.Vacancy is not null ? CloseWhenAnswered(context) : context.Accept());
    }

    private static Outcome EndMode(ApplyContext context, EndNodeMode c) =>
        context.MoveMode(c.IsExpiry ? ModeTrigger.Expire : ModeTrigger.End, c.Node, c.Mode, null, new NodeModeEnded(c.Node, c.Mode, c.IsExpiry))
            ?? context.Accept();

    /// <summary>Whoever asks the same again and again is one piece of news a minute: it would push everything else out of the history.</summary>
    private const long NoteIntervalMs = 60_000;

    /// <summary>Nothing but the record.</summary>
    private static Outcome NoteRequest(ApplyContext context, NoteRequest c)
    {
        if (context.State.FeatureLevel < FeatureLevels.AuditLevel)
            return context.Reject(OutcomeCode.FeatureLevel, Why.AuditLater.Of(context.State.FeatureLevel, FeatureLevels.AuditLevel));
        if (!context.State.Peers.ContainsKey(c.Node)) return context.Reject(OutcomeCode.UnknownNode, Why.UnknownPeer.Of(c.Node));
        var noted = new RequestNoted(c.Node, Limits.Brief(c.Request), c.Status);
        if (!context.State.Events.Any(
            known => context.UnixMs - known.UnixMs < NoteIntervalMs && known.By == context.By && known.Event is RequestNoted one && one == noted))
            context.Record("request.note", noted);
        return context.Accept();
    }
}
