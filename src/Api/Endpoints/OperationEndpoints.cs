using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Api.Operations;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>Operations on the local node: restart, reload, reinitialize.</summary>
internal static class OperationEndpoints
{
    public static async Task Restart(HttpContext context, ApiContext api)
    {
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: true);
        if (json.Refusal is { } refusal)
        {
            await Reply.Text(context, 400, refusal);
            return;
        }
        // A script may send this request right after the change that needs the restart.
        if (OperationFields.TryReadBoolean(json.Root, "restart_pending", out bool ifPending) && ifPending)
            await api.Node.ObserveConfigurationAsync(context.RequestAborted);
        (int status, string text, string? code) = RestartRules.Check(json.Root, api.View, api.Options.Clock.GetUtcNow()) switch
        {
            RestartPlan.Refused refused => (refused.Status, refused.Reason, refused.Code),
            RestartPlan.Later later => await Schedule(context, api, later.Command),
            RestartPlan.Now now => Of(await api.Node.RestartAsync(now.Timeout, now.TakesRestored, context.RequestAborted)),
            _ => throw new InvalidOperationException("A plan of an unknown kind."),
        };
        await Reply.Text(context, status, text, code);
    }

    private static async Task<(int Status, string Text, string? Code)> Schedule(HttpContext context, ApiContext api, ScheduleRestart command)
    {
        (Outcome outcome, _) = await api.ProposeAsync(context, command);
        return outcome.Code switch
        {
            OutcomeCode.Accepted => (202, "Restart scheduled", null),
            OutcomeCode.RequestConflict => (409, "Another restart is already scheduled", null),
            _ => (503, outcome.Reason, null),
        };
    }

    public static async Task Unschedule(HttpContext context, ApiContext api)
    {
        NodeName self = api.View.Snapshot.Self;
        ClusterState state = await api.ReadAsync(context.RequestAborted);
        bool dropped = state.Members.TryGetValue(self, out Member? member) && member.ScheduledRestart is { } restart
            && (await api.ProposeAsync(context, new ClearRestart(self, restart.RequestIndex, "deleted by an operator"))).Outcome.IsAccepted;
        await (dropped ? Reply.Text(context, 200, "scheduled restart deleted") : Reply.Text(context, 404, "no restarts are scheduled"));
    }

    public static Task Reload(HttpContext context, ApiContext api)
    {
        using IDisposable? reloading = api.Reloading?.Invoke();
        OperationResult result = api.Node.Reload();
        if (!result.Succeeded) return Reply.Text(context, 503, result.Message);
        return api.ReloadSection() is { } problem ? Reply.Text(context, 503, problem) : Reply.Text(context, 202, "reload scheduled");
    }

    public static async Task Reinitialize(HttpContext context, ApiContext api)
    {
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: true);
        string? refusal = json.Refusal;
        bool force = false, fromLeader = false;
        if (refusal is null && !OperationFields.TryReadBoolean(json.Root, "force", out force)) refusal = "force must be a boolean.";
        if (refusal is null && !OperationFields.TryReadBoolean(json.Root, "from_leader", out fromLeader)) refusal = "from_leader must be a boolean.";
        if (refusal is not null)
        {
            await Reply.Text(context, 400, refusal);
            return;
        }
        StatusView view = api.View;
        (int status, string text, string? code) = view.State.Leader switch
        {
            null => (503, "Cluster has no leader, can not reinitialize", null),
            { } leader when leader == view.Snapshot.Self => (503, "I am the leader, can not reinitialize", null),
            _ => await ReinitRequest.RunAsync(context, api, force, fromLeader) is { Succeeded: false } failed
                ? Of(failed)
                : (200, "reinitialize started", null),
        };
        await Reply.Text(context, status, text, code);
    }

    private static (int Status, string Text, string? Code) Of(OperationResult result) =>
        (result.Succeeded ? 200 : 503, result.Message, result.IsBusy ? ReplyCodes.Busy : null);
}
