using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Agent.Rehearsals;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>Reads everything that a turn is decided from, once. Called by the loop alone.</summary>
internal sealed class NodeLook(NodeParts parts, Voter voter)
{
    /// <summary>Two clocks are read one after the other: what took longer between them says nothing.</summary>
    private const int ReadingLimitMs = 20;
    private const int ShownRestoreMs = 2_000;
    private const string ArchiveNote = "WAL is not being archived, because archive_command fails or hangs; pg_wal grows "
        + "until you fix the command: see the PostgreSQL log";
    private const string PartialNote =
        "restore_command can deliver a partial WAL file, which would replace WAL that this standby "
        + "has confirmed; restore only complete files, without a fallback to .partial and without --partial";
    private readonly StartingStandbyMonitor starting = new(parts.Instance);
    private readonly CollationMonitor collations = new(parts.Instance, parts.Ending);
    private readonly RehearsalMonitor rehearsals =
        new(parts.Instance, voter.Configuration, parts.Poolers, parts.SharedLocations, parts.Configuration.TakeAgain,
            parts.Ending);
    private readonly VoterLinkMonitor links = new(voter.Jobs, voter.Links.FindUnansweredAsync,
        static async (addresses, cancellation) => (await ReachProbe.FailuresAsync(addresses, cancellation)).Keys);
    private readonly AdvisoryMonitor advisories = new();
    private readonly OwnAddressMonitor ownAddress = new(voter.Jobs);
    private readonly BootstrapEditTracker bootstrapEdits = new();
    private LeaderChangeTracker leaderChange;
    private (NodeConfiguration Node, PostgresSettings Postgres, NodeTraits Traits)? traits;
    private (NodeConfiguration Read, bool Votes, NodeConfiguration Tagged)? nonVoter;

    /// <summary>Of the PostgreSQL that answered last; 0 before one did.</summary>
    public int ServerVersion { get; private set; }

    /// <summary>Both clocks at one moment; null when this thread was held up between them.</summary>
    public static ClockReading? ReadClocks()
    {
        long before = BootClock.NowMs, unix = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), after = BootClock.NowMs;
        return after - before <= ReadingLimitMs ? new(before, unix) : null;
    }

    public NodeObservation Take(AppliedCluster applied, Observation seen, NodeName? upstream, long now)
    {
        // In this order: what ended before it was seen to run is counted in the number that is read after it.
        RunningAction? underWay = parts.Actions.Running;
        // Without its marks nothing is begun by what is there; renewals, and what the Raft leader does for all, go on.
        bool isOutdated = parts.Fencing.IsFencing || seen.ActionNumber != parts.Actions.Number || !seen.AreMarksKnown;
        bool startsNewCluster = parts.Instance.Controller.Current?.Request?.Mode == LaunchMode.Private;
        if (seen.Status is not null) ServerVersion = seen.Status.ServerVersion;
        ClusterState state = applied.State;
        NodeConfiguration node = ConfigurationIn(state);
        long? shutdownAtMs = parts.Requests.ShutdownAtMs;
        string? watchdogProblem = parts.Watchdog.Problem(state.Settings, now);
        (string bootstrapConfig, string? configProblem) = parts.Configuration.BootstrapConfig(state, seen);
        leaderChange = leaderChange.Observe(state, now);
        bool isBusy = underWay is not null || isOutdated || leaderChange.IsRecent(now);
        RehearsalObservation rehearsed = rehearsals.Look(seen, state, upstream, isBusy || !applied.IsCurrent, parts.Ports.Latest);
        parts.LostWal.Look(seen);
        if (underWay is null) parts.Subscriptions.Look(seen, state);
        return new()
        {
            Self = voter.Self,
            NowMs = now,
            UnixNowMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(),
            State = state,
            HasCaughtUp = applied.HasCaughtUp,
            Data = seen.Data,
            Server = seen.Server,
            Traits = Traits(node, seen),
            Report = Report(node, seen, applied) with { Findings = Findings(node, seen, upstream, state, watchdogProblem, now) },
            Poolers = parts.Poolers.Work,
            Archive = parts.Backlog.Latest,
            AcceptedCopy = parts.AcceptedCopy.Latest,
            Upgrade = parts.Upgrades.Observe(seen.ProgramVersion),
            Raft = new()
            {
                Address = voter.Address,
                Own = new(voter.Self, voter.Address, voter.Configuration.Current.RestApi.Url, PeerKind.Data),
                Timers = applied.Clock,
                LeadsGroup = voter.Raft.IsLeader,
                IsOnlyVoter = voter.IsOnlyVoter,
                NewerGeneration = voter.Raft.NewerGeneration,
                Disconnected = voter.DisconnectedNonVoters(applied.State),
                AgentLevels = voter.AgentLevels.Look(applied),
                DiskProbe = voter.RaftProbe.Latest,
                UnderWay = voter.Proposer.UnderWay,
            },
            Fencing = new()
            {
                GuardMissingSinceMs = parts.Guard.MissingSinceMs,
                GuardProblem = parts.Guard.Problem,
                Fenced = parts.Guard.Fenced,
                WatchdogProblem = watchdogProblem,
                IsArmed = parts.Fencing.IsArmed,
            },
            Directory = new()
            {
                Discarded = seen.Discarded,
                IsManaged = seen.IsManaged,
                Taken = parts.Owner.Current.Taken,
                Problem = parts.Owner.Current.Problem,
                PromotionMark = seen.Promotion,
                FollowMark = seen.FollowMark,
                AreMarksKnown = seen.AreMarksKnown,
                DiskProbe = parts.DataProbe.Latest,
                StoredWal = parts.Space.Latest,
                Logs = parts.Space.Logs,
            },
            Failsafe = new()
            {
                Promise = parts.Rounds.Given.Current(state, now),
                ToldSlots = parts.Rounds.SlotsOf(state),
                Promised = parts.Rounds.TakePromised(),
                IsAsking = parts.Rounds.IsAsking,
            },
            Postgres = new()
            {
                ListensAsBefore = seen.Server is not ServerStopped && !(seen.Status is { } answer && ListensAsConfigured(answer)),
                PostmasterStartUnixUs = seen.Status is { } status
                    ? (status.PostmasterStartTime.UtcTicks - DateTimeOffset.UnixEpoch.Ticks) / TimeSpan.TicksPerMicrosecond
                    : 0,
                LostWal = parts.LostWal.Lost,
                ArchiveWaiting = seen.ArchiveWaiting,
                ArchivesAlone = seen.Status?.Archiver?.ArchivesAlone == true,
                ArchivingFails = seen.ArchivingFails,
                SegmentBytes = seen.Control?.WalSegmentSizeBytes ?? 0,
                MajorVersion = seen.Control?.MajorVersion ?? 0,
                TimelineProbe = parts.Restores.TimelineProbe,
                SegmentProbe = parts.Restores.SegmentProbe,
                LookedMs = seen.BeganMs,
                PortProbe = parts.Ports.Latest,
                Sender = seen.Sender,
                Collations = collations.Look(seen, state, isBusy),
                Rehearsals = rehearsed,
                RejectedSettings = parts.Instance.Former is { } former && former.AreWanted(parts.Instance.Settings) ? former.ToString() : null,
            },
            Bootstrap = new()
            {
                ConfigJson = bootstrapConfig,
                ConfigProblem = configProblem,
                ExpectedPeers = voter.Configuration.Current.Raft.Partners.Length + 1,
            },
            Agent = new()
            {
                ShutdownRequested = shutdownAtMs is not null,
                ShutdownAtMs = shutdownAtMs,
                RestartMs = voter.Restart.RestartMs,
                StartedMs = voter.StartedMs,
                Clocks = ReadClocks(),
            },
            Request = parts.Requests.Tracker.Observation,
            Remote = parts.Remote.Observation,
            Slots = new() { All = seen.Status?.Slots ?? [], Horizons = parts.Horizons.Latest },
            Sync = new()
            {
                Names = seen is { Status: { } asked, AreNamesManaged: { } managed } ? new(asked.SynchronousStandbyNames, managed) : null,
                IsReaching = parts.Reach.IsUnderWay,
                Contacts = parts.Reach.TakeContacts(),
            },
            Action = new()
            {
                Running = underWay?.Kind,
                CopiedLeader = underWay?.CopiedLeader,
                SourceUse = parts.Executor.SourceUse,
                Interrupts = parts.Executor.Interrupts,
                ExchangesData = parts.Executor.ExchangesData,
                StartsNewCluster = startsNewCluster,
                IsOutdated = isOutdated,
                Preparation = parts.Stops.Latest,
            },
        };
    }

    /// <summary>The node's configuration with the tags that its vote implies.</summary>
    private NodeConfiguration ConfigurationIn(ClusterState state)
    {
        NodeConfiguration read = voter.Configuration.Current;
        (bool noSync, bool noFailover) = NonVoterRules.ImpliedTags(state, voter.Self, read.Raft.IsVoter);
        if (!noSync) return read;
        bool votes = !noFailover;
        if (nonVoter is not { } known || !ReferenceEquals(known.Read, read) || known.Votes != votes)
            nonVoter = known = (read, votes, read.AsNonVoter(votes));
        return known.Tagged;
    }

    /// <summary>What only this process knows of the node; the core says the rest.</summary>
    private MemberReport Report(NodeConfiguration node, Observation seen, AppliedCluster applied)
    {
        LocalPostgres postgres = node.Postgresql!;
        InstanceStatus? status = seen.Status ?? seen.Last;
        return new()
        {
            ApiUrl = $"{node.RestApi.Url}/patroni",
            Host = postgres.ConnectAddress.Host,
            Port = postgres.ConnectAddress.Port,
            Timeline = (seen.Server as ServerRefusing)?.History?.Timeline ?? status?.Timeline ?? (seen.Data as PresentData)?.Timeline ?? default,
            WriteLsn = status is { InRecovery: false } ? status.WriteLsn : default,
            ReceiveLsn = status is { InRecovery: true } ? status.ReceiveLsn ?? default : default,
            ReplayLsn = status is { InRecovery: true } ? status.ReplayLsn ?? default : default,
            AgentVersion = Voter.Version,
            ServerVersion = status?.ServerVersion ?? ServerVersion,
            TagsJson = node.TagsJson,
            Site = node.Site,
            Vips = [.. parts.Addresses.Here.Select(static address => address.Address.ToString())],
            Digests = rehearsals.Digests,
            Paths = rehearsals.LookAtPaths(applied.State, applied.IsCurrent),
            PendingRestart = [.. (status?.PendingRestart ?? []).Select(Masked)],
            ActionProgress = parts.Actions.Running?.Kind is ActionKind.Clone or ActionKind.Rewind or ActionKind.Initialize ? parts.Actions.Progress
                : parts.Upgrades.Progress is { } copy ? copy
                : seen.Server.Recovery.RestoreBusyMs >= ShownRestoreMs && voter.Cluster.Current.State.Leadership is not Led ? "fetching WAL from the archive" : "",
            HasOwnCertificate = voter.Certificates.Managed?.IsReplaced(parts.Instance.Settings) == true,
            RequiresTls = voter.Certificates.Managed?.IsRequired == true,
        };
    }

    private ProblemList Findings(
        NodeConfiguration node, Observation seen, NodeName? upstream, ClusterState state, string? watchdogProblem, long now)
    {
        InstanceStatus? status = seen.Status ?? seen.Last;
        ProblemList risks = ProblemList.Of(
        [
            .. advisories.Look(state, parts.Instance.Settings, status, now).Items,
            ownAddress.Look(voter.Configuration.Current, parts.Ending),
        ]);
        return Problems(seen, upstream, status)
            .With(FindingKind.NotChecked, links.Look(voter.Cluster.Current.State, voter.Self, parts.Ending).Items)
            .With(FindingKind.Advisory, risks.Items)
            .With(FindingKind.Insecure, SecurityWarnings.Of(node).Select(static code => new MemberProblem(code, "")))
            .With(FindingKind.Unfit, MemberReport.Unfitness(diskTrouble: "", watchdogFailed: watchdogProblem is not null));
    }

    private ProblemList Problems(Observation seen, NodeName? upstream, InstanceStatus? status) => ProblemList.Of(
        parts.Fencing.LeaseProblem is { Length: > 0 } lease ? new(ProblemCodes.LeaseFile, $"the lease file cannot be written: {lease}") : null,
        MemberProblem.Of(ProblemCodes.CommandStalled, parts.Executor.Stalled, parts.Stops.Stalled, parts.Callbacks.Stalled),
        MemberProblem.Of(ProblemCodes.Configuration, parts.Restores.Problem, parts.Configuration.Trouble(status)),
        new(ProblemCodes.Address, parts.Addresses.Problem),
        new(ProblemCodes.NoCarrier, parts.Addresses.CarrierProblem),
        StartingStandbyMonitor.Refused(seen.TurnedAway, upstream),
        starting.Look(seen, upstream, BootClock.NowMs),
        status is { RestoresPartialFiles: true } ? new(ProblemCodes.PartialRestore, PartialNote) : null,
        parts.LostWal.Problem,
        seen.ArchivingFails ? new(ProblemCodes.Archiving, ArchiveNote) : null,
        seen.Status is null ? null : new(ProblemCodes.SlotMaintenance, parts.Slots.Problem),
        new(ProblemCodes.ReinitFailed, parts.Requests.Tracker.CloneProblem(BootClock.NowMs)),
        new(ProblemCodes.Certificate, voter.Certificates.Trouble),
        new(ProblemCodes.VotePending, voter.Votes.Problem),
        ReplicationCapacity.Problem(voter.Cluster.Current.State, voter.Self),
        voter.Jobs.Problem,
        bootstrapEdits.Observe(voter.Configuration.Current.Bootstrap.DynamicJson,
            voter.Cluster.Current.State is { SystemIdentifier: not 0 } initialized ? initialized.Config.Json : null));

    private bool ListensAsConfigured(InstanceStatus status) => voter.Configuration.Current.Postgresql is { } postgres
        && status.Port == postgres.Port && status.ListenAddresses.Split(',', StringSplitOptions.TrimEntries).SequenceEqual(postgres.ListenHosts);

    private static PendingSetting Masked(PendingSetting setting) => new(
        setting.Name,
        SettingMask.OfParameter(setting.Name, setting.OldValue)!,
        SettingMask.OfParameter(setting.Name, setting.NewValue));

    /// <summary>What the configuration says of the node: the very object of the last turn as long as nobody changed it.</summary>
    private NodeTraits Traits(NodeConfiguration node, Observation seen)
    {
        PostgresSettings postgres = parts.Instance.Settings;
        PoolerSettings? poolers = parts.Poolers.Settings;
        bool restores = postgres.ConfiguredRestoreCommand is { } command ? command.Length > 0 : seen.HasRestoreCommand;
        if (traits is not { } known || !ReferenceEquals(known.Node, node) || !ReferenceEquals(known.Postgres, postgres)
            || known.Traits.RestoresFromArchive != restores || known.Traits.Poolers != (poolers?.Names ?? []))
            traits = known = (node, postgres, TraitsOf(node, postgres, poolers) with { RestoresFromArchive = restores });
        return known.Traits;
    }

    private static NodeTraits TraitsOf(NodeConfiguration node, PostgresSettings postgres, PoolerSettings? poolers)
    {
        TagSettings tags = node.Tags;
        return new()
        {
            FailoverPriority = tags.NoFailover ? 0 : tags.FailoverPriority,
            UsePgRewind = postgres.UsePgRewind,
            RemoveDataOnRewindFailure = postgres.RemoveDataDirectoryOnRewindFailure,
            RemoveDataOnDivergedTimelines = postgres.RemoveDataDirectoryOnDivergedTimelines,
            HasCustomBootstrap = postgres.CustomBootstrap is not null,
            RestoresWithoutLeader = postgres.RestoresWithoutLeader,
            PgCtlTimeoutMs = (long)postgres.PgCtlTimeout.TotalMilliseconds,
            ClonesOverData = postgres.ClonesOverData,
            NoStream = tags.NoStream,
            ReplicateFrom = tags.ReplicateFrom is { Length: > 0 } from ? new NodeName(from) : null,
            Poolers = poolers?.Names ?? [],
            ResumeTimeoutMs = (long)(poolers?.ResumeTimeout.TotalMilliseconds ?? 0),
            ProxyUrl = node.Postgresql is { ProxyAddress: { } proxy } local ? $"postgres://{proxy}/{local.Database}" : "",
        };
    }
}
