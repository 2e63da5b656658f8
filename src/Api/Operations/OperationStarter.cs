using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Operations;

/// <summary>Plans an operation from the current cluster state, and proposes it.</summary>
internal static class OperationStarter
{
    /// <summary>How often a compare-and-set command is planned again after the state has moved.</summary>
    public const int Attempts = 5;

    /// <summary>Returns the plan, and the cluster state in which the operation runs. A check proposes nothing.</summary>
    public static async Task<(OperationPlan Plan, ClusterState State, long Index)> StartAsync(
        HttpContext context, ApiContext api, string kind, string parameters, bool isCheck)
    {
        CancellationToken cancellation = context.RequestAborted;
        SiteFacts? site = kind is PromotionParameters.Kind || (kind is RebuildParameters.Kind && api.View.State.Leader == api.View.Snapshot.Self)
            ? await SiteAsync(api, cancellation)
            : null;
        Task<string?>? unlogged = null;
        for (int attempt = 1; ; attempt++)
        {
            ClusterState before = await api.ReadAsync(cancellation);
            // Another member than the standby leader may be cut off, so its view counts only if it shows a writable primary.
            var input = new PlanInput(before, api.Options.Clock.GetUtcNow().ToUnixTimeMilliseconds())
            { Site = site?.Leader == before.Leader?.Value || site is { Remote.IsWritable: true } ? site : null };
            (OperationPlan plan, Command? command) = OperationRules.Start(kind, parameters, input);
            // An operation must not change the configuration in a way that PATCH /config refuses.
            if (plan is OperationPlan.Ready { With: PatchConfig patch }
                && (await ConfigCheck.RunAsync(api, before, patch, patch.PatchJson, patch.ExpectedVersion, cancellation)).Refusal is { } refusal)
                return (new OperationPlan.Refused(OutcomeCode.Invalid, refusal), before, 0);
            if (kind == DemotionParameters.Kind && plan is OperationPlan.Ready { With: PatchConfig demotion } ready)
                plan = await DemotionCheck.RunAsync(api, before, ready, demotion, cancellation);
            if (plan is OperationPlan.Ready { DemotesPrimary: true } moving
                && await (unlogged ??= UnloggedCheck.WarnAsync(api, cancellation)) is { } emptied)
                plan = moving with { Warnings = moving.Warnings.Add(emptied) };
            if (command is null || isCheck || plan is OperationPlan.Refused) return (plan, before, 0);
            (Outcome outcome, ClusterState after) = await api.ProposeAsync(context, command);
            if (outcome.IsAccepted) return (plan, after, outcome.Index);
            if (attempt == Attempts || outcome.Code is not (OutcomeCode.StaleVersion or OutcomeCode.RequestConflict))
                return (new OperationPlan.Refused(outcome.Code, outcome.Reason), after, 0);
        }
    }

    /// <summary>The operation that the entry at this index started or joined; null if the cluster state no longer has it.</summary>
    public static Operation? At(ClusterState state, long index) => (state.Operations ?? []).LastOrDefault(operation => operation.Id <= index);

    /// <summary>This member's view of the remote primary.</summary>
    private static async Task<SiteFacts?> SiteAsync(ApiContext api, CancellationToken cancellation)
    {
        if (api.View.Snapshot.Postgres is null) return null;
        RemoteAnswer remote = await api.Node.AskRemoteAsync(cancellation);
        if (api.View is not { Snapshot: { Postgres: { } postgres } node, State: var state }) return null;
        return new(node.Self.Value, state.SystemIdentifier, postgres.Timeline, postgres.ReachedLsn)
        {
            Remote = remote.Status is { } status && status.SystemIdentifier == state.SystemIdentifier
                ? (status.Address.ToString(), status.Position, status.IsWritable)
                : null,
            Refusal = remote.Refusal ?? "",
            Silence = remote.Silence ?? "",
            HasDiverged = PromotionRules.Divergence(node.Report) is not null,
        };
    }
}
