using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Handover;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>Switchover and failover. The answer comes with the log entry that says the new leader is promoted: nothing polls.</summary>
internal static class HandoverEndpoints
{
    /// <summary>A standby retries its connection every 5 s, and then has to report that it streams.</summary>
    private static readonly TimeSpan ReconnectionLimit = TimeSpan.FromSeconds(10);

    public static async Task Move(HttpContext context, ApiContext api, bool isFailover)
    {
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: false);
        string? refusal = json.Refusal;
        HandoverBody? body = null;
        if (refusal is null) (body, refusal) = HandoverBody.Read(json.Root);
        if (body is null)
        {
            await Reply.Text(context, 400, refusal!);
            return;
        }

        ClusterState state = await api.ReadAsync(context.RequestAborted);
        bool IsSettled(ClusterState seen) => !HandoverPlanner.AwaitsReconnection(seen, body, isFailover, api.Options.Clock.GetUtcNow());
        if (!IsSettled(state))
        {
            await api.Node.WaitForAsync(IsSettled, ReconnectionLimit, context.RequestAborted);
            state = await api.ReadAsync(context.RequestAborted);
        }
        (int status, string text) = HandoverPlanner.Plan(state, body, isFailover, api.Options.Clock.GetUtcNow()) switch
        {
            HandoverPlan.Refused refused => (refused.Status, refused.Reason),
            HandoverPlan.Accepted accepted => await Request(context, api, state, accepted),
            _ => throw new InvalidOperationException("A plan of an unknown kind."),
        };
        await Reply.Text(context, status, text);
    }

    private static async Task<(int Status, string Text)> Request(HttpContext context, ApiContext api, ClusterState before, HandoverPlan.Accepted plan)
    {
        (Outcome outcome, ClusterState state) = await api.ProposeAsync(context, plan.Command);
        if (!outcome.IsAccepted) return Refusal(outcome, plan.Command, state);
        if (plan.Command.ScheduledAtUnixMs is not null) return (202, "Switchover scheduled");

        // A winner that waits for the archive keeps its epoch. A restored primary must be elected again.
        bool keepsEpoch = before.Leadership is Elected && before.Leader == plan.Command.Candidate;
        var result = new HandoverResult(outcome.Index, keepsEpoch ? null : before.Lease, plan.Command.Candidate, plan.Action);
        // Patroni polls twice max(10, loop_wait) times, once a second.
        int seconds = 2 * (int)Math.Max(10, state.Settings.LoopWaitMs / 1000);
        // A promise of failsafe mode, which nobody renews now, is waited for beyond that.
        FailsafePromise? promise = plan.Command.Kind == HandoverKind.Failover ? api.Node.Snapshot.Promise : null;
        if (promise is not null) seconds += (int)Math.Clamp((promise.UntilMs - api.Node.NowMs) / 1000, 0, state.Settings.TtlMs / 1000) + 1;
        ClusterState? decided = await api.Node.WaitForAsync(now => result.Of(now) is not null, TimeSpan.FromSeconds(seconds), context.RequestAborted);
        if (decided is not null) return result.Of(api.Observe(decided))!.Value;
        context.Response.Headers[ReplyCodes.Header] = ReplyCodes.HandoverUnknown;
        return result.Unknown(seconds, promise, api.Node.Snapshot.State);
    }

    /// <summary>The state moved between the checks and the log; the words are those of the checks where they have some.</summary>
    private static (int Status, string Text) Refusal(Outcome outcome, RequestHandover command, ClusterState state) => outcome.Code switch
    {
        OutcomeCode.UnknownNode => (412, "candidate does not exists"),
        OutcomeCode.NotReady => (412, "leader name does not match"),
        OutcomeCode.RequestConflict when command.Leader is { } named && state.Leader is { } leader && named != leader => (412, "leader name does not match"),
        OutcomeCode.RequestConflict => (412, outcome.Reason),
        OutcomeCode.Invalid => (400, outcome.Reason),
        _ => (503, outcome.Reason),
    };

    public static async Task Cancel(HttpContext context, ApiContext api)
    {
        ClusterState state = await api.ReadAsync(context.RequestAborted);
        if (state.Handover is not { } request || (request.ScheduledAtUnixMs is null && HandoverResult.Preparation(state) is null))
        {
            await Reply.Text(context, 404, "no switchover is scheduled");
            return;
        }
        (Outcome outcome, _) = await api.ProposeAsync(context, new ClearHandover(request.RequestIndex, "deleted by an operator"));
        if (outcome.IsAccepted) await Reply.Text(context, 200, request.ScheduledAtUnixMs is null ? "switchover cancelled" : "scheduled switchover deleted");
        else await Reply.Text(context, 409, outcome.Reason);
    }
}
