using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>What stands in the postgresql.conf that the agent writes: parameters, whom to follow, and how far.</summary>
internal sealed class PostgresqlConf(PostgresSettings settings)
{
    /// <summary>What PostgreSQL had in recovery.conf once: whom a standby follows, and how far.</summary>
    internal static readonly ImmutableHashSet<string> RecoveryParameters = ImmutableHashSet.Create(StringComparer.OrdinalIgnoreCase,
        "primary_conninfo", "primary_slot_name", "restore_command", "archive_cleanup_command", "recovery_end_command",
        "recovery_min_apply_delay", "promote_trigger_file", "recovery_target", "recovery_target_action", "recovery_target_inclusive",
        "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_timeline", "recovery_target_xid",
        "standby_mode", "trigger_file");

    internal static readonly string[] Targets =
        ["recovery_target", "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_xid"];

    private readonly UserFiles files = new(settings);

    /// <summary>The whole file.</summary>
    /// <param name="role">What PostgreSQL is or will be.</param>
    /// <param name="majorVersion">Its version.</param>
    /// <param name="included">The file that is read first, and over which everything here wins.</param>
    internal string Render(ConfiguredRole role, int majorVersion, string included)
    {
        StringBuilder text = new(ServerConfiguration.Header);
        ImmutableSortedDictionary<string, string> tuned = MachineTuning.Read(settings, majorVersion);
        TunedLines(tuned);
        text.Append(CultureInfo.InvariantCulture, $"include {Quote(included)}\n\n");
        if (!tuned.IsEmpty) TunedLines(MachineTuning.OverInitdb(tuned, UserFileReading.ValuesOf(files.Own)));
        foreach ((string name, string value) in FileParameters(majorVersion, () => ParameterTranslation.SegmentBytesOf(settings.DataDir)))
            Line(name, value);
        text.Append("\n# recovery\n");
        foreach ((string name, string value) in Recovery(role, majorVersion)) Line(name, value);
        if (role is not ConfiguredRole.Recovery) text.Append(CultureInfo.InvariantCulture, $"include_if_exists {Quote(ArchiveOverrides.FileName)}\n");
        text.Append(CultureInfo.InvariantCulture, $"\n# synchronous replication\ninclude_if_exists {Quote(SynchronousNames.FileName)}\n");
        if (GuardsFeeds(majorVersion)) text.Append(CultureInfo.InvariantCulture, $"\n# logical slots\ninclude_if_exists {Quote(AwaitedStandbys.FileName)}\n");
        return text.ToString();

        void Line(string name, string value) => text.Append(CultureInfo.InvariantCulture, $"{name} = {Quote(value)}\n");

        void TunedLines(IEnumerable<KeyValuePair<string, string>> values) =>
            text.AppendJoin("", values.Select(static one => $"{one.Key} = {Quote(one.Value)}{MachineTuning.Mark}\n"));
    }

    /// <summary>The values that <see cref="Render"/> writes, without those that depend on the upstream.</summary>
    internal IEnumerable<KeyValuePair<string, string>> Values(int majorVersion, long segmentBytes) =>
        FileParameters(majorVersion, () => segmentBytes)
            .Concat(Recovery(new ConfiguredRole.Primary(), majorVersion).Where(static one => one.Key != "sync_replication_slots"));

    /// <summary>The role for which a file was written that <see cref="Render"/> made; null when its upstream cannot be read.</summary>
    internal ConfiguredRole? RoleIn(string text)
    {
        if (!SignalFiles.HasStandby(settings.DataDir)) return new ConfiguredRole.Primary();
        string conninfo = Setting(text, "primary_conninfo");
        if (conninfo.Length == 0) return new ConfiguredRole.Standby(null);
        if (Conninfo.Parse(conninfo) is not { } pairs || !pairs.TryGetValue("host", out string? host)) return null;
        int port = int.TryParse(pairs.GetValueOrDefault("port"), out int number) ? number : 5432;
        string slot = Setting(text, "primary_slot_name");
        return new ConfiguredRole.Standby(new Upstream
        {
            Address = new(host, port),
            Ports = pairs.GetValueOrDefault("port") is { } ports && ports.Contains(',') ? ports : null,
            SlotName = slot.Length > 0 ? slot : null,
            IsRemote = pairs.GetValueOrDefault("application_name") == RemoteName,
            MustBeWritable = pairs.GetValueOrDefault("target_session_attrs") == "read-write",
            RecoveryConf = Setting(text, ServerConfiguration.ApplyDelay) is { Length: > 0 } delay
                && !settings.RecoveryConf.ContainsKey(ServerConfiguration.ApplyDelay)
                ? ServerParameters.Of([new(ServerConfiguration.ApplyDelay, delay)])
                : ServerParameters.None,
        })
        { HasLogicalWal = Setting(text, "sync_replication_slots") == "on" };
    }

    // Only lines that Render wrote are read.
    private static string Setting(string text, string name) =>
        text.Split('\n').LastOrDefault(line => line.StartsWith($"{name} = '", StringComparison.Ordinal)) is { } found
            ? found[(name.Length + 4)..^1].Replace("''", "'").Replace(@"\\", @"\")
            : "";

    /// <summary>primary_conninfo for an upstream. The database is for the copies of logical slots alone, which are asked for by SQL.</summary>
    private string PrimaryConninfo(Upstream upstream, int majorVersion)
    {
        List<KeyValuePair<string, string>> pairs =
            Conninfo.Pairs(upstream.Address, settings.Replication, CopiesLogicalSlots(majorVersion) ? settings.Database : null, settings.PgPass, majorVersion);
        if (upstream.Ports is { } ports) pairs[pairs.FindIndex(static pair => pair.Key == "port")] = new("port", ports);
        pairs.Add(new("application_name", upstream.IsRemote ? RemoteName : ApplicationNames.Of(settings.Name)));
        if (upstream.MustBeWritable) pairs.Add(new("target_session_attrs", "read-write"));
        if (settings.Replication.SslMode is null) pairs.Add(new("sslmode", "prefer"));
        // A host that vanished without a word is missed after seconds. Else a standby tries for two minutes to connect to it, and the worker that copies
        // logical slots waits a quarter of an hour for an answer, before which no promotion ends (slotsync.c, ShutDownSlotSync). Both disregard
        // connect_timeout.
        Conninfo.AddMissing(pairs, [("keepalives_idle", "5"), ("keepalives_interval", "1"), ("tcp_user_timeout", "5000")]);
        return Conninfo.Format(pairs);
    }

    private IEnumerable<KeyValuePair<string, string>> FileParameters(int majorVersion, Func<long> segmentBytes)
    {
        SortedDictionary<string, string> result = new(StringComparer.OrdinalIgnoreCase);
        foreach ((string name, string value) in settings.Parameters)
            if (!EnforcedParameters.IsAgentOnly(name) && !RecoveryParameters.Contains(name)) result[name] = value;
        foreach ((string name, string value) in EnforcedParameters.Configured(settings, majorVersion)) result[name] = value;
        if (!settings.UnixSocketDirectories.IsEmpty) result["unix_socket_directories"] = string.Join(',', settings.UnixSocketDirectories);
        // Without feedback the primary would remove rows of the system catalogs that a copy needs.
        if (HasCopies || settings.SendsCascadeFeedback) result["hot_standby_feedback"] = "on";
        ParameterTranslation.Apply(result, majorVersion, segmentBytes);
        if (majorVersion >= 13) result.TryAdd("wal_keep_size", "128MB");
        else result.TryAdd("wal_keep_segments", "8");
        foreach (string file in new[] { "hba_file", "ident_file" })
            if (result.TryGetValue(file, out string? path)) result[file] = Path.Combine(settings.EffectiveConfigDir, path);
        KeyValuePair<string, string>[] usualFiles = [new("hba_file", files.Hba), new("ident_file", files.Ident)];
        return result.Concat(usualFiles.Where(file => !result.ContainsKey(file.Key)));
    }

    private SortedDictionary<string, string> Recovery(ConfiguredRole role, int majorVersion)
    {
        SortedDictionary<string, string> result = new(StringComparer.OrdinalIgnoreCase);
        if (role is ConfiguredRole.Recovery custom)
        {
            foreach ((string name, string value) in custom.RecoveryConf) result[name] = value;
            return result;
        }
        // Also on a primary: pg_rewind takes restore_command from the file, and a demotion starts from it.
        foreach ((string name, string value) in settings.Parameters.Where(p => RecoveryParameters.Contains(p.Key)).Concat(settings.RecoveryConf))
            if (!IsRecoveryOfAgent(name) && !(name.EndsWith("trigger_file", StringComparison.OrdinalIgnoreCase) && majorVersion >= 16)) result[name] = value;
        ParameterTranslation.Apply(result, majorVersion, static () => ParameterTranslation.UsualSegmentBytes);
        // Set even when empty: a target in the user's file would pause, promote or stop a standby.
        foreach (string target in Targets) result[target] = "";
        result["recovery_target_timeline"] = "latest";
        Upstream? upstream = (role as ConfiguredRole.Standby)?.Upstream;
        result["primary_conninfo"] = upstream is not { Address.Host.Length: > 0 } ? "" : PrimaryConninfo(upstream, majorVersion);
        result["primary_slot_name"] = settings.UseSlots ? upstream?.SlotName ?? "" : "";
        // Without an upstream PostgreSQL complains of it again and again.
        if (CopiesLogicalSlots(majorVersion))
            result["sync_replication_slots"] = role is ConfiguredRole.Standby { Upstream.Address.Host.Length: > 0, HasLogicalWal: true } ? "on" : "off";
        if (upstream is not null)
            foreach ((string name, string value) in upstream.RecoveryConf) result[name] = value;
        return result;
    }

    /// <summary>Recovery settings that say whom a standby follows and how far: the agent decides that.</summary>
    internal static bool IsRecoveryOfAgent(string name) =>
        name.StartsWith("recovery_target", StringComparison.OrdinalIgnoreCase)
        || name.Equals("primary_conninfo", StringComparison.OrdinalIgnoreCase)
        || name.Equals("primary_slot_name", StringComparison.OrdinalIgnoreCase)
        || name.Equals("standby_mode", StringComparison.OrdinalIgnoreCase);

    // No member of any cluster has a slash in its name.
    private string RemoteName => $"{settings.Scope}/{settings.Name}";

    /// <summary>Whether consumers of logical slots wait for standbys, so that their names are included.</summary>
    internal bool GuardsFeeds(int majorVersion) => settings.GuardsFeeds && majorVersion >= FeedCopies.CopyingMajor;

    // With a lower wal_level than logical there is nothing to copy, and the newest versions do not start when they are told to.
    private bool HasCopies =>
        settings.CopiesLogicalSlots && EnforcedParameters.Configured(settings)["wal_level"].Equals("logical", StringComparison.OrdinalIgnoreCase);

    private bool CopiesLogicalSlots(int majorVersion) => HasCopies && majorVersion >= FeedCopies.CopyingMajor;

    // As guc-file.l reads quoted values: quotes doubled, backslash escapes; a line break can only be written as an escape.
    internal static string Quote(string value) => $"'{value.Replace("\\", @"\\").Replace("'", "''").Replace("\n", @"\n")}'";
}
