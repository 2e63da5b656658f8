using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Endpoints;
using Patroni.Raft.Api.HealthChecks;

namespace Patroni.Raft.Api.Routing;

/// <summary>The rows of <see cref="RouteTable"/> for <see cref="HealthPaths"/>.</summary>
internal static class HealthRoutes
{
    private static readonly RouteParameter Lag = new("query", "lag", "Maximum replication lag, for example 1048576, 16kB, 10MB or 1GB.");
    private static readonly RouteParameter State = new("query", "replication_state", "Required replication state: streaming or in archive recovery.");
    private static readonly RouteParameter Tag = new("query", "tag_NAME", "Required value of the tag NAME.");
    private static readonly RouteParameter WaitWhile =
        new("query", "wait_while", "200 or 503: delay the answer for up to 1 s while it would have this status.");
    private static readonly RouteParameter Mode = new("query", "mode", "apply (default) or write: lag of replayed or of received WAL.");

    public static IEnumerable<ApiRoute> All => HealthPaths.All.Select(static path => Route(path.Key, path.Value));

    private static ApiRoute Route(string path, HealthCheck check)
    {
        string usualPath = HealthPaths.All.First(other => other.Value == check && other.Key != "/").Key;
        string? mediaType = HealthCheckEndpoints.HasDocument(check) ? "application/json" : null;
        return new ApiRoute(HealthCheckEndpoints.Methods, path, RouteAccess.Open, (context, api) => HealthCheckEndpoints.Answer(context, api, check))
            .About(path == usualPath || path == "/" ? Summary(check) : $"Same as {usualPath}.")
            .Takes(Parameters(check))
            .Returns(
                new RouteResponse(200, "The node passes the health check.", mediaType, typeof(StatusResponse)),
                new RouteResponse(503, "The node fails the health check.", mediaType, typeof(StatusResponse)));
    }

    private static RouteParameter[] Parameters(HealthCheck check) => check switch
    {
        HealthCheck.Primary => [WaitWhile],
        HealthCheck.Leader or HealthCheck.StandbyLeader or HealthCheck.Liveness => [],
        HealthCheck.Health => [Tag],
        HealthCheck.Readiness => [Lag, Mode],
        _ => [Lag, State, Tag],
    };

    private static string Summary(HealthCheck check) => check switch
    {
        HealthCheck.Primary => "Primary with an unexpired lease.",
        HealthCheck.Leader => "Holder of the lease, primary or standby leader.",
        HealthCheck.StandbyLeader => "Leader of a standby cluster.",
        HealthCheck.Replica => "Running replica that may be used for reads.",
        HealthCheck.ReadOnly => "Same as /replica, or the primary.",
        HealthCheck.Synchronous => "Synchronous standby.",
        HealthCheck.ReadOnlySynchronous => "Synchronous standby, or the primary.",
        HealthCheck.Quorum => "Quorum standby.",
        HealthCheck.ReadOnlyQuorum => "Quorum standby, or the primary.",
        HealthCheck.Asynchronous => "Asynchronous replica.",
        HealthCheck.Health => "PostgreSQL is running.",
        HealthCheck.Liveness => "The agent's HA loop is running.",
        HealthCheck.Readiness => "Leader, or a replica that streams within the lag limit.",
        _ => throw new InvalidOperationException($"The health check {check} has no summary."),
    };
}
