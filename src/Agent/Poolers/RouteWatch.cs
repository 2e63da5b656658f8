using System.Collections.Immutable;
using System.Net;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Poolers;

/// <summary>
/// Where poolers look for the primary: a load balancer, as a rule, which finds the next one a moment after the log. A pooler whose connection fails gives its
/// clients errors for
/// <c>server_login_retry</c>: nobody goes on before somebody answers there.
/// </summary>
internal sealed class RouteWatch(ReplicatedCluster cluster)
{
    /// <summary>A load balancer that still believes in the former primary, too, leads every other connection to nobody.</summary>
    private const int AnswersInARow = 3;
    private const long BlindMs = 3_000;
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(1), FirstLimit = TimeSpan.FromMilliseconds(50), Pause = TimeSpan.FromMilliseconds(20);

    /// <summary>Where a database of a pooler is, as seen from here; null when that is no matter of the network.</summary>
    public static PostgresAddress? From(PostgresAddress pooler, PooledDatabase database)
    {
        if (database.Host.Length == 0 || database.Host[0] is '/' or '@' || database.Host.Contains(',')) return null;
        bool isItself = database.Host == "localhost" || (IPAddress.TryParse(database.Host, out IPAddress? address) && IPAddress.IsLoopback(address));
        return new(isItself ? pooler.Host : database.Host, database.Port);
    }

    /// <summary>
    /// The addresses that are worth a look after the switchover: those that can be reached from here, and are not one member's own, which leads nobody to
    /// another.
    /// </summary>
    public async Task<ImmutableArray<string>> OfAsync(ImmutableArray<PostgresAddress> addresses, CancellationToken cancellation)
    {
        HashSet<PostgresAddress> members = [.. cluster.Current.State.Members.Values.Select(
            static member => new PostgresAddress(member.Report.Host, member.Report.Port))];
        PostgresAddress[] others = [.. addresses.Distinct().Where(address => !members.Contains(address))];
        RouteAnswer[] answers = await Task.WhenAll(others.Select(address => Route.AskAsync(address, AnswerLimit, cancellation)));
        return [.. others.Where((_, i) => answers[i] != RouteAnswer.Unreachable).Select(static address => address.ToString())];
    }

    /// <summary>
    /// Waits until the routes of an order lead to a primary, as long as there is one by the log; and not for long where nothing can be seen from here.
    /// </summary>
    public Task LeadAsync(ClientHold hold, TimeSpan limit, CancellationToken cancellation) =>
        Task.WhenAll(hold.Routes.Select(route => LeadAsync(route, () => IsDue(cluster.Current.State, hold), limit, cancellation)));

    /// <summary>
    /// Whether the HAProxy behind a pooler from <c>proxy setup</c> has noticed that the former primary is gone, and holds new
    /// connections. Without that answer, this briefly waits for the promotion.
    /// </summary>
    public async Task<bool> HoldsConnectionsAsync(PostgresAddress pooler, CancellationToken cancellation)
    {
        if (ProxyRules.OfPooler(cluster.Current.State, pooler.ToString()) is not { } proxy) return false;

        Task promoted = cluster.WaitForAsync(
            static state => state.HeldClients is null || ClientWatch.IsOver(state), TimeSpan.FromMilliseconds(BlindMs), cancellation);
        var asking = ProxyStatus.ReadAsync(new(proxy.Address, proxy.StatusPort), cancellation);
        if (await Task.WhenAny(asking, promoted) == asking && (await asking).Status is { HasPrimary: false }) return true;
        await promoted;
        return false;
    }

    private static bool IsDue(ClusterState state, ClientHold hold) => state.HeldClients?.Index == hold.Index && ClientWatch.IsOver(state);

    internal static async Task LeadAsync(string route, Func<bool> isDue, TimeSpan limit, CancellationToken cancellation)
    {
        if (!Endpoint.TryParse(route, out string host, out int? port) || port is not { } number) return;
        long began = BootClock.NowMs;
        TimeSpan patience = FirstLimit;
        using var attempting = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        // Attempts overlap: a load balancer may still try the former primary, and the new primary may be slow to answer.
        List<Task<RouteAnswer>> attempts = [];
        while (!HaveAnswered(attempts) && isDue())
        {
            Task<RouteAnswer> attempt = Route.AskAsync(new(host, number), QueryTimeout.SlowLogin, attempting.Token);
            attempts.Add(attempt);
            await Task.WhenAny([attempt, Task.Delay(patience, cancellation), .. attempts.Where(static earlier => !earlier.IsCompleted)]);
            RouteAnswer answer = attempt.IsCompleted ? await attempt : RouteAnswer.Silent;
            if (answer == RouteAnswer.Silent && patience < AnswerLimit) patience *= 1.5;
            long waitedMs = BootClock.NowMs - began;
            if (waitedMs > limit.TotalMilliseconds) break;
            if (answer == RouteAnswer.Answers) continue;
            if (waitedMs > BlindMs && await Route.ConnectAsync(new(host, number), AnswerLimit, cancellation) is not null) break;
            await Task.Delay(Pause, cancellation);
        }
        await attempting.CancelAsync();
    }

    private static bool HaveAnswered(List<Task<RouteAnswer>> attempts)
    {
        int answers = 0;
        foreach (Task<RouteAnswer> attempt in attempts)
        {
            answers = attempt is { IsCompletedSuccessfully: true, Result: RouteAnswer.Answers } ? answers + 1 : 0;
            if (answers == AnswersInARow) return true;
        }
        return false;
    }
}
