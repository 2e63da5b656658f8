using System.Globalization;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Api.Operations;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>/operations</c>: start, follow and cancel the cluster's operations, on any node.</summary>
internal static class ClusterOperationEndpoints
{
    /// <summary>Responds from this node's state, also without a quorum.</summary>
    public static async Task List(HttpContext context, ApiContext api)
    {
        ClusterState state = (await api.CurrentViewAsync(context.RequestAborted)).State;
        bool isProven = await api.Access.IsProvenAsync(context);
        await Reply.Json(context,
            new OperationsResponse(Available: true, [.. (state.Operations ?? []).Select(one => Info(api, one, state, isProven))]));
    }

    /// <summary>Needs a quorum, so that a client that waits is not held by a node that is cut off.</summary>
    public static async Task Show(HttpContext context, ApiContext api)
    {
        ClusterState state = await api.ReadAsync(context.RequestAborted);
        bool isProven = await api.Access.IsProvenAsync(context);
        await (Find(context, state) is { } operation ? Reply.Json(context, Info(api, operation, state, isProven)) : NotFound(context));
    }

    public static async Task Start(HttpContext context, ApiContext api)
    {
        JsonBody body = await RequestBody.ReadObjectAsync(context, optional: false);
        if (body.Refusal is not null || ApiJson.Read<OperationRequest>(body.Text) is not { } request)
        {
            await Reply.Text(context, 400, body.Refusal ?? "The request needs kind (text), and may have parameters (an object) and check (a boolean).");
            return;
        }
        if (request.Check == true) RequestRecord.Omit(context);
        (OperationPlan plan, ClusterState state, long index) =
            await OperationStarter.StartAsync(context, api, request.Kind, SettingJson.Write(request.Parameters ?? SettingMap.Empty), request.Check == true);
        if (plan is OperationPlan.Refused refused)
        {
            await Reply.Text(context, refused.Code is OutcomeCode.Invalid or OutcomeCode.InvalidConfiguration ? 400 : 409, refused.Reason);
            return;
        }
        var ready = (OperationPlan.Ready)plan;
        OperationInfo? started = OperationStarter.At(state, index) is { } operation ? Info(api, operation, state) : null;
        await Reply.Json(context, started is null ? 200 : 202, ApiJson.ToBytes(new OperationPlanResponse(ready.Steps, ready.Warnings, started)));
    }

    public static async Task Cancel(HttpContext context, ApiContext api)
    {
        ClusterState state = await api.ReadAsync(context.RequestAborted);
        if (Find(context, state) is not { } operation)
        {
            await NotFound(context);
            return;
        }
        for (int attempt = 0; attempt < OperationStarter.Attempts && operation.Status == OperationStatus.Running; attempt++)
        {
            (_, state) = await api.ProposeAsync(context, OperationRules.Cancel(operation, state));
            operation = OperationStarter.At(state, operation.Id) ?? operation;
        }
        await (operation.Status switch
        {
            OperationStatus.Cancelled => Reply.Json(context, Info(api, operation, state)),
            OperationStatus.Running => Reply.Text(context, 503, $"Operation {operation.Id} changed while it was being cancelled. Try again."),
            _ => Reply.Text(context, 409, $"Operation {operation.Id} has already ended: {operation.Reason}"),
        });
    }

    /// <summary>The operation that the path names, or the running one.</summary>
    private static Operation? Find(HttpContext context, ClusterState state) => context.Request.RouteValues["id"] is string id
        ? (state.Operations ?? []).FirstOrDefault(operation => operation.Id.ToString(CultureInfo.InvariantCulture) == id)
        : state.Operation;

    private static Task NotFound(HttpContext context) => Reply.Text(context, 404, context.Request.RouteValues["id"] is null
        ? "No operation is running."
        : $"The cluster has no such operation. It keeps the newest {Operation.Capacity}; see 'patroni-raft operation list'.");

    private static OperationInfo Info(ApiContext api, Operation operation, ClusterState state, bool isProven = true) =>
        OperationDocument.Build(operation, state, api.Options.Clock.GetUtcNow(), isProven);
}
