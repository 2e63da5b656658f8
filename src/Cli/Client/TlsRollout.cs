using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Raft;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Cli.Client;

/// <summary>Brings a TLS state to every member. The members store the progress, so an interrupted command can be repeated anywhere.</summary>
internal sealed class TlsRollout(FoundCluster cluster, Terminal terminal)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private readonly TlsClient client = cluster is { RaftPassword: { } password, Scope: { } scope, Urls.IsEmpty: false }
        ? new(RaftSecurity.Password(password, scope), cluster.Ctl, Limit)
        : throw new CliException("Managed TLS needs the raft.password of the cluster. Run the command on a member as root or postgres, or use -c FILE. "
            + $"{cluster.PasswordProblem ?? "A cluster without raft.password uses its own certificates, as in docs/tls.md"}.");

    /// <summary>The placeholder certificates that the last <see cref="SurveyAsync"/> with a goal has found, by member.</summary>
    public IReadOnlyDictionary<string, PlaceholderCertificate> Placeholders { get; private set; } =
        new Dictionary<string, PlaceholderCertificate>();

    /// <summary>Whether no member must keep a placeholder. The members replace theirs together or not at all.</summary>
    public bool MayReplacePlaceholders => Placeholders.Values.All(static one => one.Obstacle is null);

    /// <summary>The view of the first node that answers.</summary>
    public async Task<TlsReply> ReadAsync(CancellationToken cancellation)
    {
        string failure = "";
        foreach (Uri url in cluster.Urls)
        {
            TlsAnswer answer = await client.SendAsync(url, new(), cancellation);
            if (answer.Reply is { Members.Count: > 0 } reply) return reply;
            failure = answer.Reply is null ? answer.Failure : $"{url.Authority} knows no members yet";
        }

        throw new CliException($"No agent has answered: {failure}. Start the agent, or run the command on another member.");
    }

    /// <summary>Checks every member, and returns the newest state. Changes nothing.</summary>
    public async Task<TlsState?> SurveyAsync(TlsMode? goal, CancellationToken cancellation)
    {
        List<(TlsMember Member, TlsReply Reply)> all = [];
        foreach (TlsMember member in (await ReadAsync(cancellation)).Members)
            all.Add((member, await AskAsync(member, new(WantsKeys: true, Goal: goal), cancellation)));

        Placeholders = all.Where(static one => one.Reply.Placeholder is not null)
            .ToDictionary(static one => one.Member.Name, static one => one.Reply.Placeholder!);
        foreach ((string name, PlaceholderCertificate kept) in Placeholders.Where(static one => one.Value.Obstacle is not null))
            terminal.Error.WriteLine($"Warning: {name} keeps its placeholder certificate, because {kept.Obstacle}. Then repeat the command.");
        string[] own =
        [
            .. from one in all
               where one.Reply.Placeholder is null ? one.Reply.HasOwnCertificate : !MayReplacePlaceholders
               select one.Member.Name,
        ];
        if (own.Length > 0 && own.Length < all.Count(static one => !one.Member.IsWitness))
            throw new CliException($"PostgreSQL has its own ssl parameters only on {string.Join(", ", own)}. Set them on all database nodes or on none.");
        if (own.Length > 0) terminal.Output.WriteLine("PostgreSQL keeps its own certificates, which the agents neither renew nor verify.");

        (TlsMember holder, TlsReply newest) = all.MaxBy(static one => (one.Reply.State?.Serial, !one.Member.IsWitness));
        return newest.State is not { Signer.Key: null } ? newest.State : throw new CliException(
            $"No database node has the key of the CA. To create a new CA, stop the agent of {holder.Name}, move the directory tls out of its raft.data_dir, start it, and run 'patroni-raft tls enable'.");
    }

    /// <summary>
    /// Returns when the state is in effect everywhere. One standby reconnects at a time, so commits continue. The order is
    /// fixed, so the first member refuses the second of two concurrent commands.
    /// </summary>
    public async Task SpreadAsync(TlsState state, CancellationToken cancellation)
    {
        HashSet<string> done = [];
        while ((await ReadAsync(cancellation)).Members.OrderBy(static one => one.IsWitness).ThenBy(static one => one.Name, StringComparer.Ordinal)
            .FirstOrDefault(one => !done.Contains(one.Name)) is { } member)
        {
            TlsRequest request = new(State: member.IsWitness ? state.WithoutKeys() : state);
            for (Patience patience = new(Limit, terminal); (await AskAsync(member, request, cancellation)).Pending is { } pending;)
                await patience.PauseAsync($"{member.Name}: {pending}", "See 'Troubleshooting' in docs/tls.md, and repeat the command.", cancellation);
            done.Add(member.Name);
        }
    }

    /// <summary>Repairs the members that lack the newest state, without waiting for standbys that need those members.</summary>
    public async Task CatchUpAsync(TlsState state, CancellationToken cancellation)
    {
        foreach (TlsMember member in (await ReadAsync(cancellation)).Members.Where(static one => !one.IsWitness))
            await AskAsync(member, new(State: state), cancellation);
    }

    private async Task<TlsReply> AskAsync(TlsMember member, TlsRequest request, CancellationToken cancellation)
    {
        TlsAnswer answer = await client.SendAsync(new(member.ApiUrl), request, cancellation, new(cluster.Scope, member.Name));
        if (answer.IsMisdirected) throw new CliException($"{answer.Failure} Then repeat the command.");
        return answer.Reply is { Refusal: null } reply ? reply : throw new CliException(
            $"{member.Name}: {answer.Reply?.Refusal ?? $"{answer.Failure}. Every member must answer, or be removed with 'patroni-raft raft remove {member.Name}'"}. Then repeat the command.");
    }
}
