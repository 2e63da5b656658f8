using System.Collections.Immutable;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Whether PostgreSQL would take the parameters of a configuration, as the server installed beside this node says, running or not. Asked before a change is
/// proposed or a file is
/// taken over; what is in force already does not prevent other changes, because it is left out of PostgreSQL's files.
/// </summary>
public static class ParameterCheck
{
    private const string InEveryRole = "parameters";

    /// <summary>Why a change of the dynamic configuration is refused, or null.</summary>
    /// <param name="node">This node.</param>
    /// <param name="configJson">The configuration that the change leads to.</param>
    /// <param name="before">The state before it.</param>
    /// <param name="cancellation">Ends the check.</param>
    public static async Task<string?> WhyRefusedAsync(NodeConfiguration node, string configJson, ClusterState before, CancellationToken cancellation)
    {
        if (node.Postgresql is null || !IsNeeded(configJson, before) || DynamicConfiguration.Parse(configJson).Configuration is not { } after) return null;
        // The managed certificate would hide the ssl parameters that replace it.
        var settings = AgentSettings.ForPostgres(node with { Tls = null }, DynamicConfiguration.Default);
        var then = Of(before.Settings.Postgresql);
        List<string> sentences = [];
        foreach (var (part, now) in Of(after.Postgresql))
        {
            var former = then.GetValueOrDefault(part) ?? then[InEveryRole];
            var refused = await NewlyRefusedAsync(settings, OnNode(settings, part, now), settings, OnNode(settings, part, former), cancellation);
            sentences.AddRange(refused.Select(r => $"{PathOf(after.Postgresql.Document, r.Name, part).Path}: {r.Reason}"));
        }

        return sentences.Count == 0 ? null : $"{string.Join("; ", sentences.Distinct(StringComparer.Ordinal))}; the configuration is left as it is";
    }

    /// <summary>Whether a change of the dynamic configuration sets PostgreSQL's parameters otherwise.</summary>
    /// <param name="configJson">The configuration that the change leads to.</param>
    /// <param name="before">The state before it.</param>
    public static bool IsNeeded(string configJson, ClusterState before)
    {
        if (DynamicConfiguration.Parse(configJson).Configuration is not { } after) return false;
        var then = Of(before.Settings.Postgresql);
        return Of(after.Postgresql).Any(now => !now.Value.SequenceEqual(then.GetValueOrDefault(now.Key) ?? then[InEveryRole]));
    }

    /// <summary>What is wrong with the parameters and the access rules of a file that is read again.</summary>
    /// <param name="next">What the file says now.</param>
    /// <param name="former">The node's configuration in force.</param>
    /// <param name="dynamic">The cluster's configuration in force.</param>
    public static IReadOnlyList<ConfigurationProblem> OfReload(NodeConfiguration next, NodeConfiguration former, DynamicConfiguration dynamic)
    {
        if (next.Postgresql is null || former.Postgresql is null) return [];
        PostgresSettings now = AgentSettings.ForPostgres(next, dynamic), then = AgentSettings.ForPostgres(former, dynamic);
        var formerly = Of(then);
        return Problems(
        [
            .. Of(now).SelectMany(set => Refused(set.Key, set.Value).Select(r => Problem(next, "postgresql", set.Key, r))),
            .. HbaLockout.WhyLockedOut(then.In(isReplica: false)) is null ? Lockout(next, now) : [],
        ]);

        IReadOnlyList<RefusedParameter> Refused(string part, ImmutableSortedDictionary<string, string> set) =>
            NewlyRefusedAsync(now, set, then, formerly.GetValueOrDefault(part) ?? formerly[InEveryRole], CancellationToken.None).GetAwaiter().GetResult();
    }

    /// <summary>What is wrong with the parameters of a node's file, <c>bootstrap.dcs</c> included, and with logical slots there.</summary>
    public static IReadOnlyList<ConfigurationProblem> OfFile(NodeConfiguration node)
    {
        if (node.Postgresql is null || DynamicConfiguration.Parse(node.Bootstrap.DynamicJson).Configuration is not { } first) return [];
        // bootstrap.dcs was written for the version with which the cluster began.
        if (!node.Postgresql.Upgrade.Paths.IsEmpty) first = DynamicConfiguration.Default;
        // The agent repairs a managed certificate after this check.
        node = node with { Tls = null };
        var settings = AgentSettings.ForPostgres(node, first);
        var own = AgentSettings.ForPostgres(node, DynamicConfiguration.Default);
        var ofCluster = Refused(Of(first.Postgresql).ToDictionary(static set => set.Key, set => OnNode(own, set.Key, set.Value)));
        var ofNode = Refused(Of(settings)).Where(r => !ofCluster.Contains(r));
        return Problems(
        [
            .. ofCluster.Select(r => Tolerated(r.Refused, Problem(node, "bootstrap.dcs.postgresql", r.Part, r.Refused))),
            .. ofNode.Select(r => Tolerated(r.Refused, Problem(node, "postgresql", r.Part, r.Refused))),
            .. DataDirectory.HasCluster(settings.DataDir) ? [] : OfFirstStart(node, settings),
            .. first.PermanentSlots.Any(static slot => slot.IsLogical) ? LogicalSlots() : [],
        ]);

        IEnumerable<ConfigurationProblem> LogicalSlots()
        {
            int version = ServerBinaries.MajorVersionAsync(settings).GetAwaiter().GetResult().Version ?? 0;
            if (HbaLockout.WhyNoCopies(settings.In(isReplica: false), version) is { } uncopied)
                yield return new("bootstrap.dcs.slots", uncopied, ConfigurationProblemKind.Ignored, 0, node.Source);
        }

        List<(string Part, RefusedParameter Refused)> Refused(Dictionary<string, ImmutableSortedDictionary<string, string>> sets) =>
            [.. sets.SelectMany(set => ParameterTrial.RunAsync(settings, set.Value).GetAwaiter().GetResult().Refused.Select(r => (set.Key, r)))];
    }

    /// <summary>
    /// What would keep a PostgreSQL without data from its first start, or the agent out of it. One with data runs, and says what it does without.
    /// </summary>
    private static IEnumerable<ConfigurationProblem> OfFirstStart(NodeConfiguration node, PostgresSettings settings)
    {
        foreach (var (part, set) in Of(settings))
        {
            if (ServerCertificate.FindMissing(settings, set) is not { } missing) continue;
            var isOwn = PathOf(node.Document.Section("postgresql"), missing.Name, part).Entry is not null;
            yield return Problem(node, isOwn ? "postgresql" : "bootstrap.dcs.postgresql", part, missing);
        }

        if (settings.CustomBootstrap is null && InitdbArguments.WhyRefused(settings) is var (path, reason))
        {
            yield return node.ProblemAt(path, reason, ConfigurationProblemKind.NotAllowedHere);
        }

        foreach (var lockout in Lockout(node, settings)) yield return lockout;
    }

    /// <summary>Access rules with which the agent could not log in.</summary>
    private static IEnumerable<ConfigurationProblem> Lockout(NodeConfiguration node, PostgresSettings settings)
    {
        const string key = "postgresql.pg_hba";
        if (HbaLockout.WhyLockedOut(settings.In(isReplica: false)) is not { } lockout) yield break;
        var at = new[] { $"{key}_primary", key, $"bootstrap.dcs.{key}_primary", $"bootstrap.dcs.{key}" }
            .FirstOrDefault(path => node.Document.Find(path) is not null) ?? key;
        yield return node.ProblemAt(at, lockout.Replace($"{key} ", "", StringComparison.Ordinal), ConfigurationProblemKind.Conflict);
    }

    /// <summary>
    /// The same for a node about to start. One with data starts, says what is wrong and leaves it out: its PostgreSQL must not be down for a parameter that
    /// an earlier version took.
    /// </summary>
    public static IReadOnlyList<ConfigurationProblem> OfStart(NodeConfiguration node) =>
        node.Postgresql is { } local && DataDirectory.HasCluster(local.DataDirectory) ? [] : OfFile(node);

    /// <summary>
    /// The cluster's parameters with the locations that this node's file sets. Its other values must not hide the cluster's,
    /// which nodes without such values will get.
    /// </summary>
    private static ImmutableSortedDictionary<string, string> OnNode(
        PostgresSettings own, string part, ImmutableSortedDictionary<string, string> cluster)
    {
        var sets = Of(own);
        return cluster.SetItems((sets.GetValueOrDefault(part) ?? sets[InEveryRole]).Where(static one => one.Key.ToLowerInvariant()
            is "dynamic_library_path" or "log_directory" or "ssl_cert_file" or "ssl_key_file" or "ssl_ca_file" or "ssl_crl_file" or "ssl_crl_dir"
            or "ssl_dh_params_file" or "ssl_passphrase_command"));
    }

    private static async Task<IReadOnlyList<RefusedParameter>> NewlyRefusedAsync(PostgresSettings settings, ImmutableSortedDictionary<string, string> now,
        PostgresSettings formerSettings, ImmutableSortedDictionary<string, string> then, CancellationToken cancellation)
    {
        var refused = await RefusedAsync(settings, now, cancellation);
        return refused.Count == 0 ? [] : [.. refused.Except(await RefusedAsync(formerSettings, then, cancellation))];
    }

    /// <summary>What the server does not take when it reads its files, with what it could not start, and what would let nobody in.</summary>
    private static async Task<IReadOnlyList<RefusedParameter>> RefusedAsync(
        PostgresSettings settings, ImmutableSortedDictionary<string, string> set, CancellationToken cancellation)
    {
        var verdict = await ParameterTrial.RunAsync(settings, set, cancellation);
        var accepted = verdict.Accepted(set);
        var missing = ServerCertificate.FindMissing(settings, set) ?? LogPlace.FindMissing(settings, accepted)
            ?? await StartTrial.RunAsync(settings, accepted, cancellation);
        return [.. verdict.Refused, .. missing is null ? [] : new[] { missing }, .. await LoginTrial.RunAsync(settings, accepted, cancellation)];
    }

    /// <summary>The sets of parameters that PostgreSQL may get, by the part of the section that makes them differ.</summary>
    private static Dictionary<string, ImmutableSortedDictionary<string, string>> Of(DynamicPostgres section) =>
        Of(section.Parameters.SetItems(section.RecoveryConf),
            EffectivePostgres.InRole(section.Document, "primary"), EffectivePostgres.InRole(section.Document, "replica"),
            EffectivePostgres.OfStandbyLeader(section.Document));

    private static Dictionary<string, ImmutableSortedDictionary<string, string>> Of(PostgresSettings settings) =>
        Of(settings.Parameters.SetItems(settings.RecoveryConf), settings.AsPrimary, settings.AsReplica, settings.AsStandbyLeader);

    private static Dictionary<string, ImmutableSortedDictionary<string, string>> Of(
        ImmutableSortedDictionary<string, string> common, RoleSettings primary, RoleSettings replica, RoleSettings? standbyLeader)
    {
        Dictionary<string, ImmutableSortedDictionary<string, string>> sets = new() { [InEveryRole] = common };
        if (!primary.Parameters.IsEmpty) sets["parameters_primary"] = common.SetItems(primary.Parameters);
        if (!replica.Parameters.IsEmpty) sets["parameters_replica"] = common.SetItems(replica.Parameters);
        if (standbyLeader is not null) sets["parameters_standby_leader"] = common.SetItems(standbyLeader.Parameters);
        return sets;
    }

    /// <summary>Patroni leaves out a parameter that PostgreSQL refuses. That is unsafe for TLS, passwords and libraries such as pgaudit.</summary>
    private static ConfigurationProblem Tolerated(RefusedParameter refused, ConfigurationProblem problem) =>
        refused.Name.ToLowerInvariant() is var name && (name.EndsWith("_libraries", StringComparison.Ordinal)
            || SettingHints.Nearest(name, ["ssl", "ssl_cert_file", "ssl_key_file", "ssl_ca_file", "ssl_crl_file", "ssl_min_protocol_version", "password_encryption"]) is not null)
            ? problem
            : IgnoredSettings.Ignored(problem);

    // What is wrong in every role is found in each set.
    private static IReadOnlyList<ConfigurationProblem> Problems(IEnumerable<ConfigurationProblem> found) => [.. found.Distinct()];

    private static ConfigurationProblem Problem(NodeConfiguration node, string prefix, string part, RefusedParameter refused)
    {
        var (path, entry) = PathOf(node.Document.Section(prefix), refused.Name, part, prefix);
        return new(path, refused.Reason, ConfigurationProblemKind.OutOfRange, entry?.KeyLine ?? 0, entry?.Value.Source ?? node.Source);
    }

    /// <summary>Where a <c>postgresql</c> section sets a parameter; PostgreSQL may name it in other letters.</summary>
    private static (string Path, SettingEntry? Entry) PathOf(SettingMap section, string name, string part, string prefix = "postgresql")
    {
        foreach (var at in new[] { part, "recovery_conf", InEveryRole }.Distinct())
        {
            foreach (var entry in section.Section(at).Entries.Where(e => e.Key.Equals(name, StringComparison.OrdinalIgnoreCase)))
            {
                return ($"{prefix}.{at}.{entry.Key}", entry);
            }
        }

        return ($"{prefix}.{part}.{name}", null);
    }
}
