using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Cli.Generation.ConfigurationTemplate;

namespace Patroni.Raft.Cli.Hardening;

/// <summary>Compares a cluster with the <see cref="Profile"/>, for <c>harden</c> and <c>doctor</c>. Pure.</summary>
internal sealed class ProfileComparison
{
    private const string Parameters = "postgresql.parameters", Dynamic = "the dynamic configuration";
    private const string StrictKey = "synchronous_mode_strict", SitesKey = "synchronous_cross_site",
        SubscriptionsKey = "manage_subscriptions", RecoveryKey = "primary_recovery_timeout", TuningKey = "auto_tune";

    private readonly DynamicConfiguration settings;
    private readonly IReadOnlyDictionary<string, ProfileFacts> nodes;
    private readonly List<string> kept = [];

    /// <param name="settings">The dynamic configuration.</param>
    /// <param name="nodes">
    /// The facts of every node, or null if some are unknown. The subjects that depend on the nodes are then left out.
    /// </param>
    public ProfileComparison(DynamicConfiguration settings, IReadOnlyDictionary<string, ProfileFacts>? nodes)
    {
        (this.settings, this.nodes) = (settings, nodes ?? new Dictionary<string, ProfileFacts>());
        Difference?[] found = nodes is null
            ? [OfTuning(), OfReplication()]
            : [OfTuning(), OfKeepalives(), OfStandbyQueries(), OfArchiving(), OfRewind(), OfReplication(), OfTimings(), .. OfTls()];
        Differences = [.. found.OfType<Difference>().OrderBy(static difference => difference.Subject)];
    }

    /// <summary>The differences, in the order of their changes.</summary>
    public IReadOnlyList<Difference> Differences { get; }

    /// <summary>The operator's choices that stay although the profile differs, each with its source or reason.</summary>
    public IReadOnlyList<string> Kept => kept;

    /// <summary>Whether the operator has set a command or a library that archives WAL.</summary>
    public bool HasOwnArchiver => SourcesOf("archive_command", profileValue: "/bin/true").Concat(SourcesOf("archive_library")).Any();

    private Difference? OfTuning()
    {
        if (!settings.AutoTune && IsWritten(TuningKey)) return Keep($"{TuningKey}: turned off in {Dynamic}");
        foreach (string name in MachineTuning.Names) KeepIfSet(name);
        return settings.AutoTune ? null : new(Subject.Tuning, "the memory, WAL and worker parameters do not follow the machines",
            "Unless you have set them, work_mem and the parallel workers follow the machine, so plans can change.",
            "The log gets more detail. The next restart loads pg_stat_statements, and gives shared_buffers a quarter",
            "of the memory, again unless you have set these parameters.")
        { Patch = Profile.Tuning };
    }

    private Difference? OfKeepalives()
    {
        SettingMap lacking = new([.. Profile.Keepalives.Section(Parameters).Entries.Where(entry => !KeepIfSet(entry))]);
        return lacking.Entries.IsEmpty ? null : new(Subject.Keepalives, "the session of a lost client can keep its locks for up to two hours",
            "A session ends when the client's host has not answered for minutes. Idle clients stay connected.")
        { Patch = Map(("postgresql", Map(("parameters", lacking)))) };
    }

    private Difference? OfStandbyQueries()
    {
        if (KeepIfAnyIsSet(Profile.StandbyQueries)) return null;
        return SourcesOf("recovery_min_apply_delay").Any()
            ? Keep("hot_standby_feedback: the feedback of a delayed replica would hold back vacuum by the whole delay")
            : new(Subject.StandbyQueries, "updates on the primary cancel long queries on a standby",
                "Long queries on a standby finish, and delay vacuum on the primary while they run.")
            { Patch = Profile.StandbyQueries };
    }

    /// <summary>
    /// The profile's command would hide an archive_command in a lower layer, and archive_mode alone would start a command
    /// that the operator has left idle. So one chosen parameter keeps the others as they are.
    /// </summary>
    private Difference? OfArchiving()
    {
        bool hasLibrary = KeepIfSet("archive_library");
        return KeepIfAnyIsSet(BackupSettings.IdleArchiver) || hasLibrary || settings.Backup.IsOn ? null
            : new(Subject.Archiving, "archive_mode is off, so backups cannot begin without a restart",
                "Nothing. The change waits for the next restart. WAL is then discarded until you set up backups.")
            { Patch = BackupSettings.IdleArchiver };
    }

    private Difference? OfRewind()
    {
        const string Key = "use_pg_rewind";
        if (settings.Postgresql.UsePgRewind == false) return Keep($"{Key}: turned off in {Dynamic}");
        return settings.Postgresql.UsePgRewind == true ? null
            : new(Subject.Rewind, $"{Dynamic} lacks {Key}, with which a former primary rejoins after a failover", "Nothing.")
            { Patch = Map(("postgresql", Map((Key, Flag(true))))) };
    }

    /// <summary>A mode that is at least as safe as the profile's stays, because load balancers check its roles.</summary>
    private Difference? OfReplication()
    {
        bool isAsynchronous = settings.SynchronousMode == SynchronousMode.Off;
        if (settings.SynchronousMode == SynchronousMode.On) Keep($"{DefaultReplication.ModeKey}: 'on' loses no commit either");
        if (settings.SynchronousModeStrict == Strictness.On) Keep($"{StrictKey}: 'on' is stricter than 'auto'");
        if (!settings.ManagesSubscriptions && IsWritten(SubscriptionsKey)) Keep($"{SubscriptionsKey}: turned off in {Dynamic}");
        (string Key, bool Differs, string Problem, string Effect)[] parts =
        [
            (DefaultReplication.ModeKey, isAsynchronous, "replication is asynchronous, so a failover can lose commits",
                "Each commit waits for one standby. The standbys fail the health check /async, so use /replica."),
            (StrictKey, settings.SynchronousModeStrict == Strictness.Off,
                "the primary commits alone when it has lost its standbys, so a further failure can lose commits",
                "With three or more database nodes, commits wait while no standby is available."),
            (SubscriptionsKey, !IsWritten(SubscriptionsKey), "a failover can lose the rows that a subscription has received",
                "A subscription waits for a standby after each transaction."),
            (SitesKey, !IsWritten(SitesKey), "the loss of a site can lose commits",
                "If the members have sites, commits wait for a standby in another site."),
        ];
        parts = [.. parts.Where(static part => part.Differs)];
        if (parts.Length == 0) return null;
        string[] own = [.. SourcesOf(DefaultReplication.NamesParameter)];
        return new(Subject.Replication, parts[0].Problem, [.. parts.Select(static part => part.Effect)])
        {
            Patch = Map([.. parts.Select(static part => (part.Key, Profile.Cluster[part.Key]!))]),
            Obstacle = !isAsynchronous || own.Length == 0 ? null
                : $"{DefaultReplication.NamesParameter} is set in {string.Join(" and ", own)}, and the agents would override it. "
                    + $"To accept that, run 'patroni-raft edit-config -s {DefaultReplication.ModeKey}=quorum'.",
        };
    }

    private Difference? OfTimings()
    {
        TimingsInForce profile = DynamicConfiguration.ReadAccepted(SettingJson.Write(Profile.Cluster)).Timings;
        (SettingMap patch, string problem) = (SettingMap.Empty, "a failover waits for a slow crash recovery of the primary");
        List<string> effects = [];
        if (settings.TtlMs > profile.TtlMs && !KeepIfLeaseMustBeLong(profile))
        {
            string ttl = SettingHints.Seconds(profile.TtlMs);
            patch = Map(("ttl", Profile.Cluster["ttl"]!), ("loop_wait", Profile.Cluster["loop_wait"]!));
            if (IsWritten("retry_timeout")) patch = patch.With("retry_timeout", new SettingNull());
            problem = $"a failover after the loss of the primary's host takes {SettingHints.Seconds(settings.TtlMs)} s";
            effects.Add($"The failover begins after {ttl} s, also if a snapshot or the network interrupts the primary for that long.");
            effects.Add($"A kernel watchdog resets the primary's host after {ttl} s less its safety_margin.");
        }
        if (!IsWritten(RecoveryKey))
        {
            patch = patch.With(RecoveryKey, Profile.Cluster[RecoveryKey]!);
            effects.Add($"A synchronous standby takes over if a crash recovery needs more than {SettingReader.Text(patch[RecoveryKey])} s.");
        }
        return effects.Count == 0 ? null : new(Subject.Timings, problem, [.. effects]) { Patch = patch };
    }

    /// <summary>A required watchdog that rejects a short timeout would leave no member that may lead.</summary>
    private bool KeepIfLeaseMustBeLong(TimingsInForce profile)
    {
        string? reason = NodesWith(static node => node.RequiresWatchdog) is { } guarded
            ? $"the required watchdog of {guarded} might not accept a shorter timeout"
            : NodesWith(node => LeaseTimings.Fit(profile.TtlMs, profile.LoopWaitMs, profile.RetryTimeoutMs, node.ElectionTimeoutMs) is null)
                is { } slow ? $"raft.election_timeout of {slow} needs a long lease"
            : null;
        if (reason is not null) Keep($"ttl: {reason}");
        return reason is not null;
    }

    private IEnumerable<Difference> OfTls()
    {
        if (NodesWith(static node => !node.HasRaftPassword) is not null)
        {
            Keep("TLS: a cluster without raft.password uses its own certificates, as in docs/tls.md");
            yield break;
        }
        string? obstacle = nodes.Values.Select(static node => node.TlsObstacle).OfType<string>().FirstOrDefault() is { } cause
            ? $"On {NodesWith(node => node.TlsObstacle == cause)}, {cause}"
            : null;
        if (NodesWith(static node => !node.UsesTls) is not null)
        {
            yield return new(Subject.Tls, "the members lack managed certificates, which clients can verify",
                "New connections can use TLS, and can verify the server. Open sessions continue, and each standby reconnects.",
                "Debian's placeholder certificate is replaced. A client that verifies the placeholder needs the new CA.")
            { Obstacle = obstacle };
        }
        if (NodesWith(static node => !node.RequiresTls) is not null)
        {
            yield return new(Subject.RequiredTls, "clients can send passwords and data without TLS",
                "New logins and REST API changes without TLS are rejected. Open sessions and health checks continue.",
                "Clients that connect only at other times are not found. 'patroni-raft tls enable --allow-plain' undoes this.")
            { Obstacle = obstacle };
        }
    }

    private bool IsWritten(string key) => settings.Document[key] is SettingScalar;

    private string? NodesWith(Func<ProfileFacts, bool> condition) =>
        nodes.Where(node => condition(node.Value)).Select(static node => node.Key).Order(StringComparer.Ordinal).ToArray()
            is [_, ..] names ? string.Join(", ", names) : null;

    private Difference? Keep(string line)
    {
        kept.Add(line);
        return null;
    }

    private bool KeepIfAnyIsSet(SettingMap group) => group.Section(Parameters).Entries.Count(KeepIfSet) > 0;

    private bool KeepIfSet(SettingEntry parameter) => KeepIfSet(parameter.Key, SettingReader.Text(parameter.Value));

    /// <summary>Whether any source on any node sets a parameter. The profile's own value is not listed.</summary>
    private bool KeepIfSet(string name, string? profileValue = null)
    {
        if (SourcesOf(name, profileValue).ToArray() is [_, ..] chosen) Keep($"{name}: set in {string.Join(" and ", chosen)}");
        return SourcesOf(name).Any();
    }

    /// <summary>The sources that set a parameter, without the dynamic configuration if it has the profile's value.</summary>
    private IEnumerable<string> SourcesOf(string name, string? profileValue = null)
    {
        if (ProfileFacts.ParametersIn(settings.Document.Section("postgresql"))
            .Any(one => one.Name == name && one.Value != profileValue && ProfileFacts.IsChoice(name, one.Value))) yield return Dynamic;
        foreach (string source in nodes.Values.Select(node => node.OwnSettings.GetValueOrDefault(name)).OfType<string>().Distinct())
            yield return $"{source} on {NodesWith(node => node.OwnSettings.GetValueOrDefault(name) == source)}";
    }
}
