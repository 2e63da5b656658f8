using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Postgres.Inventory;

namespace Patroni.Raft.Api.Operations;

/// <summary>Finds the tables that a change of the primary would empty, while the primary still serves clients.</summary>
internal static class UnloggedCheck
{
    /// <summary>A hung disk must not hold up the switchover that leaves it.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(4);

    /// <summary>The warning for a plan that moves the primary, also if the tables were not listed in time. Null for none.</summary>
    public static async Task<string?> WarnAsync(ApiContext api, CancellationToken cancellation) =>
        await ReadAsync(api, cancellation) is { } found ? found.Warning()
        : api.Node is not ILocalNode { Postgres: not null } ? null
        : "the change of the primary empties all unlogged tables. They were not checked, because this member could not list its "
            + "data directory in time; GET /unlogged-tables on the leader lists them";

    /// <summary>
    /// Null on a witness, and if the data directory cannot be read. The tables of a standby cluster have no rows to
    /// lose.
    /// </summary>
    public static async Task<UnloggedTablesResponse?> ReadAsync(ApiContext api, CancellationToken cancellation)
    {
        if (api.View.State.IsStandbyCluster) return new([], []);
        if (api.Node is not ILocalNode { Postgres: { } settings }) return null;
        try
        {
            UnloggedSurvey found = await BackgroundJobs.OffloadAsync(() => UnloggedSurvey.ReadAsync(settings, cancellation))
                .WaitAsync(Limit, cancellation);
            return new(found.Tables, found.Unread);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or TimeoutException)
        {
            return null;
        }
    }
}
