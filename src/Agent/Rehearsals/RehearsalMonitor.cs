using System.Collections.Immutable;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Rehearsals;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Rehearsals;

/// <summary>
/// Regularly tries what a change of role would need. Each rehearsal is a job of its own, so that a hung mount or a slow member
/// delays no other. Only the HA loop calls it.
/// </summary>
/// <param name="instance">The instance.</param>
/// <param name="configuration">The configuration of the agent.</param>
/// <param name="poolers">Logs in to the poolers.</param>
/// <param name="shared">Asks the other members about this member's storage.</param>
/// <param name="rewriteFiles">Has the configuration files written again. Called from any thread.</param>
/// <param name="ending">Ends the rehearsals.</param>
internal sealed class RehearsalMonitor(
    LocalInstance instance, ConfigurationStore configuration, PoolerKeeper poolers, SharedLocationMonitor shared,
    Action rewriteFiles, CancellationToken ending)
{
    private const long UrgentPauseMs = 1_000;
    private const int RepairLooks = 20, RepairPauseMs = 250;
    private readonly RehearsalJob server = new(instance.Jobs, "the rehearsal on the local server", ProblemCodes.StartFiles,
        "check the load of PostgreSQL, and the mounts of its files", ending);
    private readonly RehearsalJob logins = new(instance.Jobs, "the rehearsal of logins at other members", ProblemCodes.ReplicationLogin,
        "check the name resolution and the network", ending);
    private readonly RehearsalJob repository = new(instance.Jobs, "the rehearsal of the backup repository", ProblemCodes.Repository,
        "check the mount of the repository on this machine", ending);
    private readonly RehearsalJob files = new(instance.Jobs, "the rehearsal of the member's files", ProblemCodes.AgentFiles,
        "check the mounts of the configuration file, the Raft directory and the data", ending);
    private readonly RehearsalJob locations = new(instance.Jobs, "the check for shared storage", ProblemCodes.SharedLocation,
        "check the mounts of the tablespaces and the WAL directory", ending);
    private readonly RehearsalJob units = new(instance.Jobs, "the rehearsal of the systemd units", ProblemCodes.OtherUnit,
        "check whether systemctl answers", ending);
    private readonly RehearsalJob proxies = new(instance.Jobs, "the rehearsal of the proxies", ProblemCodes.PoolerLogin,
        "check the network, and the load of the proxy hosts", ending);
    private readonly RehearsalJob programs = new(instance.Jobs, "the check of the installed programs", ProblemCodes.OldBinaries,
        "check the mounts of PostgreSQL's programs and of the agent's home directory", ending);
    private readonly ProgramRehearsal installed = new();
    private readonly PathMonitor paths = new(instance, configuration, poolers, ending);
    private readonly StartRehearsal start = new();
    private readonly ExtensionSurvey extensions = new();
    private readonly UnitRehearsal systemd = new();
    private volatile bool upstreamAccepts;
    private volatile NamedValue[] digests = [];
    private ValueList<NamedValue>[] knownDigests = [];
    private ImmutableArray<ProxyHost>? knownProxies;
    private int loginRounds;
    private bool lackedOwnFile;
    private Postmaster? postmaster;
    private DateTimeOffset answeredStart;
    private bool wasRestartInVain;
    private long? needsRestartSinceMs;
    private string? repositoryName;

    /// <inheritdoc cref="MemberReport.Digests"/>
    public ValueList<NamedValue> Digests => [.. digests];

    private bool LoginsFail => server.Known.Confirmed.Any(IsBrokenLogin);

    /// <summary>Starts the rounds that are due, and returns the latest results.</summary>
    /// <param name="seen">The latest observation.</param>
    /// <param name="state">The applied state.</param>
    /// <param name="upstream">The member from which the standby streams, or null.</param>
    /// <param name="isBusy">Whether an action runs, the observation is older than an action, or the leader has just changed.</param>
    /// <param name="probe">The latest probe of the leader's port.</param>
    public RehearsalObservation Look(Observation seen, ClusterState state, NodeName? upstream, bool isBusy, PortProbe probe)
    {
        PostgresSettings settings = instance.Settings;
        TrackRestarts(seen);
        bool isBroken = seen.Server is ServerRefusing refusing && LoginErrors.IsBreakage(refusing.SqlState);
        if (!isBusy && (seen.Status is not null || isBroken))
        {
            // The cause of a broken primary may have hit its standbys too, and that must be known before one is promoted.
            bool isUrgent = !LoginsFail && (isBroken || probe.Answer == PortAnswer.Failed
                || (state.Leader is { } leader && state.Members.TryGetValue(leader, out Member? leading) && RehearsalRules.LoginsFail(leading.Report)));
            // A change that another member has found may have reached this member too, and is then no difference.
            ValueList<NamedValue>[] reported =
                [.. state.Members.Values.Select(static one => one.Report.Digests).Where(static one => !one.IsEmpty)];
            bool mayBeStale = Digests is { IsEmpty: false } own
                && reported.Any(other => other != own && !knownDigests.Contains(other));
            if ((isUrgent || IsWanted(state, server))
                && server.Start(stop => RehearseServerAsync(settings, state, upstream, stop), isUrgent || mayBeStale ? UrgentPauseMs : null))
                knownDigests = reported;
        }
        bool mayStart = !isBusy && seen.Status is not null;
        Continue(logins, cancellation => RehearseLoginsAsync(settings, state, cancellation));
        Continue(files, cancellation => RehearseFilesAsync(settings, state, cancellation));
        Continue(locations, async cancellation =>
            [await shared.FindAsync(state, [], cancellation) is { } found ? new(ProblemCodes.SharedLocation, found) : null]);
        Continue(units, cancellation => systemd.RunAsync(settings, cancellation));
        // The first round is not delayed, because an operator may run pg_dump directly after a major upgrade.
        if (mayStart && seen.Status is { ServerVersion: var version })
            programs.Start(cancellation => installed.RunAsync(settings, version, cancellation), programs.Finished is null ? 0 : null);
        if (state.Proxies != knownProxies) proxies.Reset();
        knownProxies = state.Proxies;
        Continue(proxies, cancellation =>
            ProxyRehearsal.RunAsync(poolers, configuration.Current, settings, state, cancellation));
        ImmutableArray<RehearsalFailure> results =
        [
            .. server.Results, .. logins.Results, .. LookAtRepository(settings, state, mayStart), .. files.Results,
            .. locations.Results, .. units.Results, .. proxies.Results, .. programs.Results,
        ];
        bool needsRestart = !wasRestartInVain && server.Known.Confirmed.Any(static failure => failure.RestartHelps);
        needsRestartSinceMs = needsRestart ? needsRestartSinceMs ?? BootClock.NowMs : null;
        if (results.IsEmpty) return RehearsalObservation.None;
        RehearsalObservation found = RehearsalObservation.Of(results);
        return found with { NeedsRestartSinceMs = needsRestartSinceMs, UpstreamAccepts = upstreamAccepts };

        void Continue(RehearsalJob job, Func<CancellationToken, Task<IEnumerable<RehearsalFailure?>>> round)
        {
            if (mayStart && IsWanted(state, job)) job.Start(round);
            // Without rounds, the results would outlast their causes.
            if (postmaster is null && !job.Known.Latest.IsEmpty) job.Reset();
        }
    }

    /// <summary>Continues the rehearsal of the applications' addresses, which needs no local server.</summary>
    public ValueList<PathResult> LookAtPaths(ClusterState state, bool isCurrent) => new(paths.Look(state, isCurrent));

    private static bool IsBrokenLogin(RehearsalFailure? result) => result is { Code: ProblemCodes.LoginsFail, IsDefinite: true };

    /// <summary>Elections and operations change roles, versions and data. A failure is still tried again, because they may wait for its end.</summary>
    private static bool IsWanted(ClusterState state, RehearsalJob job) =>
        state is { Leadership: Led, Operation: null or { Kind: ReinitParameters.Kind } } || job.Known.HasFailed;

    private static PostgresAddress AddressOf(Member member) => new(member.Report.Host, member.Report.Port);

    private async Task<IEnumerable<RehearsalFailure?>> RehearseLoginsAsync(
        PostgresSettings settings, ClusterState state, CancellationToken cancellation)
    {
        Member[] targets = [.. TargetsOf(settings, state)];
        List<Task<RehearsalFailure?>> attempts =
            [.. targets.Select(target => LoginRehearsal.OfReplicationAsync(target.Name, AddressOf(target), settings, cancellation))];
        // The members of a standby cluster rewind from the remote primary.
        if (settings.UsePgRewind && !state.IsStandbyCluster)
        {
            foreach (Member target in logins.Known.Latest.IsEmpty ? RehearsalRules.RewindTargets(targets, loginRounds++) : targets)
                attempts.Add(LoginRehearsal.OfRewindAsync(target.Name, AddressOf(target), settings, cancellation));
        }
        return await Task.WhenAll(attempts);
    }

    private static IEnumerable<Member> TargetsOf(PostgresSettings settings, ClusterState state) => RehearsalRules.LoginTargets(state, settings.Name,
        hbaDependsOnRole: !settings.AsPrimary.PgHba.IsEmpty || !settings.AsReplica.PgHba.IsEmpty || settings.AsStandbyLeader is { PgHba.IsEmpty: false });

    /// <summary>A restart has cured broken logins once the agent's own session is open on the new postmaster.</summary>
    private void TrackRestarts(Observation seen)
    {
        if (instance.Controller.Current is var running && running != postmaster)
        {
            wasRestartInVain |= LoginsFail;
            (postmaster, digests) = (running, []);
            server.Reset();
            programs.Reset();
        }
        if (seen.Status is { } status && status.PostmasterStartTime != answeredStart)
            (answeredStart, wasRestartInVain) = (status.PostmasterStartTime, false);
    }

    private async Task<IEnumerable<RehearsalFailure?>> RehearseServerAsync(
        PostgresSettings settings, ClusterState state, NodeName? upstream, CancellationToken cancellation)
    {
        bool leads = state.Leader == settings.Name;
        bool isSynchronous = !state.IsStandbyCluster && state.Settings.SynchronousMode != SynchronousMode.Off;
        var login = new ServerRehearsal(settings, leads && !state.IsStandbyCluster, isSynchronous);
        List<RehearsalFailure?> found = [.. await login.RunAsync(cancellation)];
        upstreamAccepts = !leads && found.Any(IsBrokenLogin)
            && (upstream ?? state.Leader) is { } source && state.Members.TryGetValue(source, out Member? member)
            && await LoginRehearsal.AcceptsReplicationAsync(AddressOf(member), settings, cancellation);

        // A repair writes all files, and in a pause an edit is the operator's business.
        RehearsalFailure[] edits = [.. EditRehearsal.Run(settings, login.Facts)];
        if (!state.Settings.Pause || edits.All(static edit => edit.Code != ProblemCodes.EditedFile))
            await RepairOwnFilesAsync(settings, cancellation);
        found.AddRange(edits);
        found.AddRange(await start.RunAsync(settings, login.Facts, cancellation));
        if (!state.IsNonVoter(settings.Name))
        {
            found.AddRange(OverrideRehearsal.Run(settings, isSynchronous));
            if (login.Facts is not null && !state.IsStandbyCluster) found.Add(OverrideRehearsal.OfArchiveMode(settings, login.Facts));
            if (RehearsalRules.MustAcceptWrites(state, settings.Name)) found.Add(OverrideRehearsal.OfReadOnly(settings));
        }
        digests = login.Facts is not null ? FailoverDigest.Of(settings, login.Facts) : [];
        if (login.Facts is { } facts)
            found.AddRange(ChecklistRehearsal.Run(settings, facts.ToInventory(await extensions.ContinueAsync(settings, facts, cancellation))));
        found.AddRange(extensions.Failures);
        return found;
    }

    /// <summary>Each attempt reloads PostgreSQL and runs on_reload, so a file that the agent cannot replace gets only one.</summary>
    private async Task RepairOwnFilesAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        bool wasInVain = lackedOwnFile;
        lackedOwnFile = StartRehearsal.LacksOwnFile(settings);
        if (!lackedOwnFile || wasInVain) return;
        rewriteFiles();
        for (int look = 0; look < RepairLooks && lackedOwnFile; look++)
        {
            await Task.Delay(RepairPauseMs, cancellation);
            lackedOwnFile = StartRehearsal.LacksOwnFile(settings);
        }
    }

    private async Task<IEnumerable<RehearsalFailure?>> RehearseFilesAsync(
        PostgresSettings settings, ClusterState state, CancellationToken cancellation)
    {
        Member? source = settings.UsePgRewind && !state.IsStandbyCluster ? TargetsOf(settings, state).FirstOrDefault() : null;
        string? noProgram = settings.UsePgRewind ? RewindTrial.WhyNoProgram(settings) : null;
        return
        [
            AgentRehearsal.Run(configuration),
            configuration.Current.Tags is { NoFailover: false, FailoverPriority: > 0 } ? RehearseInterface(configuration.Current.Vip) : null,
            noProgram is null ? null : new(ProblemCodes.RewindUnusable, $"this member might not rejoin after a failover, because {noProgram}"),
            await DataFileRehearsal.RunAsync(settings, source is null ? null : AddressOf(source), cancellation),
        ];
    }

    private static RehearsalFailure? RehearseInterface(AddressList vip) =>
        vip.Addresses.IsEmpty || HostNetwork.WhyNoInterface(vip.Interface) is not { } absent ? null
        : new(ProblemCodes.Address, $"this member cannot hold the virtual IP, because {absent}. Correct vip.interface, and run "
            + "'patroni-raft reload CLUSTER MEMBER'");

    private ImmutableArray<RehearsalFailure> LookAtRepository(PostgresSettings settings, ClusterState state, bool mayStart)
    {
        BackupRepository? used = state.IsStandbyCluster || state.IsNonVoter(settings.Name) ? null : settings.Repository;
        if (used?.Name != repositoryName) repository.Reset();
        repositoryName = used?.Name;
        if (used is null) return [];
        // A reported failure is tried again while PostgreSQL is stopped, because the member may be about to stand in an election.
        if ((mayStart || repository.Known.HasFailed) && IsWanted(state, repository))
            repository.Start(async cancellation => [await RepositoryRehearsal.RunAsync(used, cancellation)]);
        return repository.Results;
    }
}
