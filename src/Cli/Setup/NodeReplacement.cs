using System.Globalization;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Setup;

/// <summary>
/// <c>join --replace</c>: removes a node's lost self from the Raft group, so that it can join with an empty log. A voter
/// must never return with less than it has acknowledged.
/// </summary>
/// <param name="machine">This machine.</param>
/// <param name="node">The configuration of the node.</param>
/// <param name="named">REST APIs of members, in addition to those in the configuration.</param>
internal sealed class NodeReplacement(Machine machine, NodeConfiguration node, IReadOnlyList<Uri> named)
{
    // A voter hears from the Raft leader several times a second, and a non-voter every second.
    private const long SilenceMs = 3000;
    private static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(10), ChangeLimit = TimeSpan.FromSeconds(90), RequestLimit = TimeSpan.FromSeconds(80);
    private readonly Terminal terminal = machine.Terminal;
    private readonly List<Uri> members =
    [
        .. named.Concat(node.Raft.Join)
            .Concat(node.Raft.Partners.Select(partner => new UriBuilder(node.RestApi.Url) { Host = partner.Host }.Uri))
            .Where(url => url.Authority != new Uri(node.RestApi.Url).Authority).Distinct(),
    ];

    /// <summary>Whether the agent asks a present member to add it. Otherwise <see cref="AddAsync"/> must.</summary>
    public bool JoinsByItself { get; private set; }

    /// <summary>The REST APIs of the present members, after <see cref="PrepareAsync"/>.</summary>
    public IReadOnlyList<Uri> Sponsors { get; private set; } = [];

    private NodeAddresses Addresses => new(
        node.Name.Value, $"{node.Raft.SelfAddress}", node.RestApi.Url, node.IsWitness, node.Raft.IsVoter, node.Postgresql?.ConnectAddress.ToString());

    /// <summary>
    /// Whether this node has an emptied Raft directory, is no voter of the cluster, and could not join by itself. That is the state
    /// of a former member after <c>force-new-cluster</c>, also if its agent has meanwhile started and created an empty log.
    /// Changes nothing, and returns false if no member can tell.
    /// </summary>
    public async Task<bool> IsOutsideAsync(CancellationToken cancellation)
    {
        if (RaftDirectory.WasRegistered(node.Raft.DataDirectory)) return false;
        try
        {
            TlsReply? tls = await Machine.FetchTlsAsync(node, members, cancellation);
            using SignedClient client = SignedClient.Of(node.With(ManagedTls.Of(new(node.Raft.DataDirectory), tls?.State)), members);
            JoinTarget cluster = await JoinTarget.ReadAsync(new(client.Api), members, terminal, cancellation);
            // A non-voter stays registered, but has the same trouble as a node that was removed.
            return cluster.Predecessor(Addresses, replaces: true) is { } known && (known.LeftBehind || known.Voter)
                ? known.LeftBehind
                : !AsksOneOf(cluster.Members) || (tls is not null && !File.Exists(new TlsDirectory(node.Raft.DataDirectory).StateFile));
        }
        catch (CliException error)
        {
            // The members may only be starting too, so the agent is started as it is.
            terminal.Error.WriteLine($"Warning: {node.Name} is not in a Raft group yet, and cannot check its membership. {error.Message} "
                + "After 'raft force-new-cluster', use a new token from 'patroni-raft token' on the survivor.");
            return false;
        }
    }

    /// <summary>Prepares a node that still has its configuration file. Returns false if it is a working member.</summary>
    /// <exception cref="CliException">The node cannot be replaced now.</exception>
    public async Task<bool> PrepareAsync(AgentService service, string[] ignored, CancellationToken cancellation)
    {
        using SignedClient ofAgent = SignedClient.Of(node);
        StatusResponse? own = await ofAgent.Api.TryReadAsync<StatusResponse>(new(node.RestApi.Url), "/patroni", cancellation);
        if (own?.Raft is { Leader.Value: not null, Removed: not true })
        {
            await RequireSameGroupAsync(ofAgent.Api, cancellation);
            return false;
        }
        if (own is { State: "running", Role: "primary" })
            throw new CliException($"{node.Name} is running as primary, and is not replaced. Run 'patroni-raft raft status'.");
        if (members.Count == 0)
            throw new CliException("The configuration names no other member. Add - to enter a token from 'patroni-raft token', or add -d http://HOST:PORT.", 2);

        // The CA was lost with the Raft directory, or has been replaced since.
        TlsReply? tls = await Machine.FetchTlsAsync(node, members, cancellation);
        node = node.With(ManagedTls.Of(new(node.Raft.DataDirectory), tls?.State));
        using SignedClient client = SignedClient.Of(node, members);
        var inspector = new Inspector(client.Api);
        JoinTarget cluster = await JoinTarget.ReadAsync(inspector, members, terminal, cancellation);
        NodeAddresses self = Addresses;
        NodeAddresses? lost = cluster.Predecessor(self, replaces: true);
        NodeAddresses[] others = [.. cluster.Members.Where(member => member != lost)];
        Sponsors = [.. others.Select(MemberChecks.Api)];
        members.AddRange(Sponsors.Except(members).ToList());
        JoinsByItself = AsksOneOf(others);
        cluster.WarnOfLeftBehind(lost);
        // Without a quorum the removal would fail, and this node's log may be needed to regain one.
        await ReadGroupAsync(client.Api, new(SilenceLimit, terminal), cancellation);
        (Installation, ServerInventory)? installed = null;
        if (node.Postgresql is { } used) cluster.RequireUsable(used.DataDirectory);
        // A node with intact data has run it before, and may have the only working copy.
        if (node.Postgresql is { } local && Machine.IsEmpty(local.DataDirectory))
        {
            string programs = Path.GetDirectoryName(AgentSettings.ForPostgres(node, DynamicConfiguration.Default).Binary("postgres")) ?? "";
            installed = (await machine.User.RunAsync(() => Installation.ReadAsync(programs, cancellation))
                ?? throw new CliException($"postgres cannot be run in {programs}. Install PostgreSQL, or correct postgresql.bin_dir."),
                (await cluster.SourceAsync(self.Name, cancellation)).Needs);
        }

        Finding[] machineFindings = new MachineChecks(machine, service).Run(MachineNeeds.Of(node));
        await service.StopAsync(cancellation);
        try
        {
            await new JoinChecks(inspector, self, others, machineFindings)
                .RequireAsync(installed, isPostgresPortHeld: installed is null, ignored, terminal, cancellation);
        }
        catch (CliException) when (own is not null)
        {
            // The node was only cut off, and its replica may serve clients.
            await service.StartAsync(node, cancellation);
            throw;
        }
        await ClearAsync(lost, cancellation);
        await machine.PrepareAsync(node, null, cancellation);
        if (tls is not null) await machine.InstallTlsAsync(node, tls.State, tls.Certificate);
        // With raft.partner_addrs, an empty directory would try to form a new group.
        await machine.CreateRaftLogAsync(node, formsGroup: false);
        return true;
    }

    /// <summary>Removes the lost member, if there is one, and then sets the old Raft directory aside.</summary>
    /// <exception cref="CliException">The member is alive, or the cluster refuses.</exception>
    public async Task ClearAsync(NodeAddresses? lost, CancellationToken cancellation)
    {
        string directory = node.Raft.DataDirectory;
        if (RaftDirectory.IsInUse(directory)) throw new CliException($"An agent is using {directory}. Stop it, and repeat the command.");
        if (lost is not null)
        {
            using SignedClient client = SignedClient.Of(node, members);
            for (var patience = new Patience(SilenceLimit, terminal); await IsHeardAsync(client.Api, lost, cancellation);)
                await patience.PauseAsync($"{lost.Name} at {lost.RaftAddress} is alive", "A running member is not replaced. Stop its agent first.", cancellation);
            await ChangeAsync(HttpMethod.Delete, "/raft/members/" + Uri.EscapeDataString(lost.RaftAddress), null, cancellation);
            terminal.Output.WriteLine($"Removed the lost {lost.Name} from the Raft group.");
        }
        if (Machine.IsEmpty(directory)) return;
        // A subdirectory, because the Raft directory may be a mount point.
        string aside = Path.Combine(directory, "replaced-" + DateTime.UtcNow.ToString("yyyyMMdd-HHmmss.fff", CultureInfo.InvariantCulture));
        await machine.User.DoAsync(() => Task.Run(() => SetAside(directory, aside), cancellation));
    }

    /// <summary>Has the Raft leader add the running agent.</summary>
    public Task AddAsync(CancellationToken cancellation) =>
        ChangeAsync(HttpMethod.Post, "/raft/members", ApiJson.ToTree(new AddVoterRequest($"{node.Raft.SelfAddress}")), cancellation);

    /// <summary><c>force-new-cluster</c> on two machines leaves two groups, each with a Raft leader.</summary>
    private async Task RequireSameGroupAsync(ApiClient api, CancellationToken cancellation)
    {
        foreach (Uri member in named)
        {
            if (await api.TryReadAsync<RaftMembersResponse>(member, "/raft/members", cancellation) is not { } group
                || group.Members.Concat(group.NonVoters ?? []).Any(one => one.Address == Addresses.RaftAddress)) continue;
            throw new CliException($"{node.Name} runs in another Raft group than {member.Authority}, as after 'raft force-new-cluster' on "
                + "both. To give up this node's group, stop its agent, move its PostgreSQL data away if it has been a primary "
                + "since, and repeat the command.");
        }
    }

    private bool AsksOneOf(IEnumerable<NodeAddresses> present) =>
        node.Raft.AsksToJoin && present.Any(member => node.Raft.Join.Any(url => url.Authority == MemberChecks.Api(member).Authority));

    private void SetAside(string directory, string aside)
    {
        string[] files = Directory.GetFiles(directory);
        if (files.Length == 0) return;
        Directory.CreateDirectory(aside);
        foreach (string file in files) File.Move(file, Path.Combine(aside, Path.GetFileName(file)));
        DurableFile.FsyncDirectory(directory);
        terminal.Output.WriteLine($"Moved the old Raft files to {aside}.");
    }

    private async Task<bool> IsHeardAsync(ApiClient api, NodeAddresses lost, CancellationToken cancellation)
    {
        (_, RaftMembersResponse group) = await ReadGroupAsync(api, new(SilenceLimit, terminal), cancellation);
        return group.Members.Concat(group.NonVoters ?? []).Any(member => member.Address == lost.RaftAddress && member.LastSeenMs < SilenceMs);
    }

    /// <summary>The Raft leader and its list of members. Only the leader has contact with every member.</summary>
    private async Task<(Uri Leader, RaftMembersResponse Group)> ReadGroupAsync(ApiClient api, Patience patience, CancellationToken cancellation)
    {
        while (true)
        {
            RaftMembersResponse?[] groups = await Task.WhenAll(members.Select(member => api.TryReadAsync<RaftMembersResponse>(member, "/raft/members", cancellation)));
            Uri? leader = ClusterView.BaseAddress(
                groups.SelectMany(static group => group?.Members ?? []).FirstOrDefault(static member => member.Role == "leader")?.ApiUrl);
            if (await api.TryReadAsync<RaftMembersResponse>(leader, "/raft/members", cancellation) is { } own) return (leader!, own);
            await patience.PauseAsync("the other members have no Raft leader",
                "A node can be replaced only while a majority of the voters is running. See 'Recover from a lost quorum' in docs/membership.md.", cancellation);
        }
    }

    /// <summary>Repeats a membership change, which is refused for example until the lost node's lease has expired.</summary>
    private async Task ChangeAsync(HttpMethod method, string path, SettingValue? body, CancellationToken cancellation)
    {
        using SignedClient client = SignedClient.Of(node, members);
        client.Api.ChangeReason = "join --replace";
        for (var patience = new Patience(ChangeLimit, terminal); ; await Task.Delay(TimeSpan.FromMilliseconds(400), cancellation))
        {
            (Uri leader, _) = await ReadGroupAsync(client.Api, patience, cancellation);
            (ApiAnswer? answer, string failure) = await client.Api.TrySendAsync(leader, method, path, body, RequestLimit, cancellation);
            if (answer is { IsSuccess: true }) return;
            await patience.PauseAsync(answer?.Body ?? failure, "Run 'patroni-raft list' on a member for the next step. "
                + "A lost leader is removed only after a failover, which a paused cluster does not make.", cancellation);
        }
    }
}
