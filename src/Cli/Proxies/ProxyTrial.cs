using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>Tries the way of a client through a running proxy.</summary>
internal sealed class ProxyTrial(ProxyFiles files, ProxyReply cluster)
{
    private const string Host = "127.0.0.1";

    private readonly ProxyPlan plan = files.Plan;

    /// <exception cref="CliException">The proxy does not work within 30 s.</exception>
    public async Task AwaitAsync(Terminal terminal, CancellationToken cancellation)
    {
        string units = string.Concat(files.Services.Select(static service => $" -u {service.Unit}"));
        for (var patience = new Patience(TimeSpan.FromSeconds(30), terminal); await FindObstacleAsync(cancellation) is { } obstacle;)
            await patience.PauseAsync(obstacle, $"Check the firewall and 'journalctl{units}', and repeat the command.", cancellation);
    }

    /// <summary>Why a client would fail, or null.</summary>
    private async Task<string?> FindObstacleAsync(CancellationToken cancellation)
    {
        (ProxyStatus? status, _) = await ProxyStatus.ReadAsync(new(Host, plan.StatusPort), cancellation);
        return status?.Version != cluster.Host.Version() ? "HAProxy does not run the new configuration"
            : cluster.IsStandbyCluster ? null
            : !status.HasPrimary ? "HAProxy finds no primary; it must reach the REST APIs, and needs --ca-file if they have your own certificates"
            : !await AnswersAsync(plan.Port) ? "HAProxy cannot reach the PostgreSQL port of the primary"
            : plan.PoolerPort == 0 ? null
            : !await AnswersAsync(plan.PoolerPort) ? "PgBouncer does not answer; a new port needs a restart of its service"
            : await FindLoginObstacleAsync(files.Pooler(cluster)!, cancellation);

        async Task<bool> AnswersAsync(int port) =>
            await Route.AskAsync(new(Host, port), TimeSpan.FromSeconds(10), cancellation) == RouteAnswer.Answers;
    }

    /// <summary>The login through HAProxy alone comes first, because PgBouncer hides the errors of the server.</summary>
    private async Task<string?> FindLoginObstacleAsync(PgBouncerFiles pooler, CancellationToken cancellation)
    {
        // An old PgBouncer looks up a role in the client's database, so pg_hba need not admit it to any other.
        IEnumerable<string> others = plan.HasModernPooler() ? [] : cluster.Server?.Databases ?? [];
        string? first = null;
        foreach (string database in others.Prepend(cluster.Database).Distinct())
        {
            if (await PoolerRoles.TryLookupAsync(new(Host, plan.Port), pooler.ServerLogin, database, cancellation) is { } refusal)
            {
                first ??= refusal;
                continue;
            }
            return await PoolerRoles.TryLookupAsync(new(Host, plan.PoolerPort), pooler.ClientLogin, database, cancellation) is { } failure
                ? $"the login through PgBouncer fails ({failure}); check {pooler.LocalFile}"
                : null;
        }
        return $"PgBouncer's role cannot log in to the primary ({first}); pg_hba must admit that role from this host";
    }
}
