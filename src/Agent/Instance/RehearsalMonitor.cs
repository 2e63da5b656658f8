using System.Collections.Immutable;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Rehearsals;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Regularly tries what a change of role would need. Each rehearsal is a job of its own, so that a hung mount or a slow member
/// delays no other. Only the HA loop calls it.
/// </summary>
/// <param name="instance">The instance.</param>
/// <param name="rewriteFiles">Has the configuration files written again. Called from any thread.</param>
/// <param name="ending">Ends the rehearsals.</param>
internal sealed class RehearsalMonitor(LocalInstance instance, Action rewriteFiles, CancellationToken ending)
{
    private const long UrgentPauseMs = 1_000;
    private readonly BackgroundJob<ServerRound> server = instance.Jobs.Create<ServerRound>("the rehearsal on the local server");
    private readonly BackgroundJob<RehearsalTracker> logins = instance.Jobs.Create<RehearsalTracker>("the rehearsal of logins at other members");
    private readonly BackgroundJob<RehearsalTracker> repository = instance.Jobs.Create<RehearsalTracker>("the rehearsal of the backup repository");
    private Postmaster? postmaster;
    private DateTimeOffset answeredStart;
    private bool wasRestartInVain;
    private string? repositoryName;

    private RehearsalTracker Local => server.Last?.Value.Tracker ?? RehearsalTracker.None;

    private bool LoginsFail => Local.Confirmed.Any(static failure => failure.Code == ProblemCodes.LoginsFail);

    /// <summary>Starts the rounds that are due, and returns the latest results.</summary>
    /// <param name="seen">The latest observation.</param>
    /// <param name="state">The applied state.</param>
    /// <param name="upstream">The member from which the standby streams, or null.</param>
    /// <param name="isBusy">Whether an action runs, or the observation is older than an action.</param>
    /// <param name="probe">The latest probe of the leader's port.</param>
    public RehearsalObservation Look(Observation seen, ClusterState state, NodeName? upstream, bool isBusy, PortProbe probe)
    {
        PostgresSettings settings = instance.Settings;
        TrackRestarts(seen);
        bool isBroken = seen.Server is ServerRefusing refusing && ServerRehearsal.IsBreakage(refusing.SqlState);
        if (!isBusy && (seen.Status is not null || isBroken))
        {
            // The cause of a broken primary may have hit its standbys too, and that must be known before one is promoted.
            bool isUrgent = !LoginsFail && (isBroken || probe.Answer == PortAnswer.Failed
                || (state.Leader is { } leader && state.Members.TryGetValue(leader, out Member? leading) && RehearsalRules.LoginsFail(leading.Report)));
            if (isUrgent || IsWanted(state, Local))
            {
                server.Start(isUrgent ? UrgentPauseMs : PauseMs(server.Last?.Value.Tracker),
                    cancellation => RehearseServerAsync(settings, state, upstream, cancellation), ending);
            }
        }
        bool mayStart = !isBusy && seen.Status is not null;
        ImmutableArray<RehearsalFailure> failures =
            [.. Local.Confirmed, .. LookAtLogins(settings, state, mayStart), .. LookAtRepository(settings, state, mayStart)];
        return failures.IsEmpty ? RehearsalObservation.None : new(failures)
        {
            NeedsRestart = LoginsFail && !wasRestartInVain,
            UpstreamAccepts = server.Last?.Value.UpstreamAccepts == true,
        };
    }

    private static long PauseMs(RehearsalTracker? known) => known?.PauseMs ?? RehearsalTracker.FirstPauseMs;

    /// <summary>Elections and operations change roles, versions and data. A failure is still tried again, because they may wait for its end.</summary>
    private static bool IsWanted(ClusterState state, RehearsalTracker known) =>
        state is { Leadership: Led, Operation: null or { Kind: ReinitParameters.Kind } } || !known.Latest.IsEmpty;

    private static PostgresAddress AddressOf(Member member) => new(member.Report.Host, member.Report.Port);

    private static async Task<RehearsalTracker> RehearseLoginsAsync(
        PostgresSettings settings, ClusterState state, RehearsalTracker known, CancellationToken cancellation)
    {
        List<Task<RehearsalFailure?>> attempts = [];
        foreach (Member target in TargetsOf(settings, state))
        {
            attempts.Add(LoginRehearsal.OfReplicationAsync(target.Name, AddressOf(target), settings, cancellation));
            // The members of a standby cluster rewind from the remote primary.
            if (settings.UsePgRewind && !state.IsStandbyCluster)
                attempts.Add(LoginRehearsal.OfRewindAsync(target.Name, AddressOf(target), settings, cancellation));
        }
        return known.Observe([.. (await Task.WhenAll(attempts)).OfType<RehearsalFailure>()]);
    }

    private static IEnumerable<Member> TargetsOf(PostgresSettings settings, ClusterState state) => RehearsalRules.LoginTargets(state, settings.Name,
        hbaDependsOnRole: !settings.AsPrimary.PgHba.IsEmpty || !settings.AsReplica.PgHba.IsEmpty || settings.AsStandbyLeader is { PgHba.IsEmpty: false });

    /// <summary>A restart has cured broken logins once the agent's own session is open on the new postmaster.</summary>
    private void TrackRestarts(Observation seen)
    {
        if (instance.Controller.Current is var running && running != postmaster)
        {
            wasRestartInVain |= LoginsFail;
            postmaster = running;
            server.Reset();
        }
        if (seen.Status is { } status && status.PostmasterStartTime != answeredStart)
            (answeredStart, wasRestartInVain) = (status.PostmasterStartTime, false);
    }

    private async Task<ServerRound> RehearseServerAsync(
        PostgresSettings settings, ClusterState state, NodeName? upstream, CancellationToken cancellation)
    {
        RehearsalTracker known = Local;
        bool leads = state.Leader == settings.Name;
        var rehearsal = new ServerRehearsal(settings, leads && !state.IsStandbyCluster && state.Settings.SynchronousMode != SynchronousMode.Off);
        ImmutableArray<RehearsalFailure> found = await rehearsal.RunAsync(cancellation);
        // Each attempt reloads PostgreSQL and runs on_reload, so a file that the agent cannot replace gets only one.
        if (rehearsal.LacksOwnFile && server.Last?.Value.LacksOwnFile != true) rewriteFiles();
        bool upstreamAccepts = !leads && found.Any(static failure => failure.Code == ProblemCodes.LoginsFail)
            && (upstream ?? state.Leader) is { } source && state.Members.TryGetValue(source, out Member? member)
            && await LoginRehearsal.AcceptsReplicationAsync(AddressOf(member), settings, cancellation);
        return new(known.Observe(found), upstreamAccepts, rehearsal.LacksOwnFile);
    }

    private ImmutableArray<RehearsalFailure> LookAtLogins(PostgresSettings settings, ClusterState state, bool mayStart)
    {
        RehearsalTracker known = logins.Last?.Value ?? RehearsalTracker.None;
        if (mayStart && IsWanted(state, known))
            logins.Start(PauseMs(logins.Last?.Value), cancellation => RehearseLoginsAsync(settings, state, known, cancellation), ending);
        // Without rounds, the results would outlast their causes.
        if (postmaster is null && !known.Latest.IsEmpty) logins.Reset();
        return known.Confirmed;
    }

    private ImmutableArray<RehearsalFailure> LookAtRepository(PostgresSettings settings, ClusterState state, bool mayStart)
    {
        BackupRepository? used = state.IsStandbyCluster || state.IsNonVoter(settings.Name) ? null : settings.Repository;
        if (used?.Name != repositoryName) repository.Reset();
        repositoryName = used?.Name;
        RehearsalTracker known = repository.Last?.Value ?? RehearsalTracker.None;
        // A reported failure is tried again while PostgreSQL is stopped, because the member may be about to stand in an election.
        if (used is not null && (mayStart || !known.Latest.IsEmpty) && IsWanted(state, known))
        {
            repository.Start(PauseMs(repository.Last?.Value), async cancellation => known.Observe(
                await RepositoryRehearsal.RunAsync(used, cancellation) is { } failure ? [failure] : []), ending);
        }
        return known.Confirmed;
    }

    private sealed record ServerRound(RehearsalTracker Tracker, bool UpstreamAccepts, bool LacksOwnFile);
}
