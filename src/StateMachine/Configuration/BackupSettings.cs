using System.Text.RegularExpressions;
using Cronos;
using static Patroni.Raft.StateMachine.Configuration.SettingSchemas;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>The section <c>backup</c> of the dynamic configuration. <see cref="Schema"/> describes each value.</summary>
public readonly partial record struct BackupSettings(string? Repository, string? Command, long Retention,
    string? Schedule, string? FullSchedule, string? VerifySchedule, string? VerifyCommand, string? VerifyDirectory, long? StallTimeoutMs)
{
    /// <summary>Discards WAL until backups are set up. Turning <c>archive_mode</c> on later would need a restart.</summary>
    public static SettingMap IdleArchiver { get; } =
        SettingJson.ParseObject("""{"postgresql": {"parameters": {"archive_mode": "on", "archive_command": "/bin/true"}}}""", [])!;

    /// <summary>pgBackRest's limit for the number of full backups.</summary>
    public const int LargestRetention = 9_999_999;

    /// <summary>The feature level from which <c>retention_days</c>, <c>disabled</c> and options for single commands exist.</summary>
    public const int RecoveryWindowLevel = 9;

    /// <summary>
    /// The <c>retention_days</c> that <c>backup setup</c> writes unless the operator has chosen a retention.
    /// </summary>
    public const int NewRetentionDays = 7;

    private const SettingPlaces Dynamic = SettingPlaces.Dynamic;

    /// <summary>The number of days that the recovery window covers at least, or null.</summary>
    public long? RetentionDays { get; init; }

    /// <summary>Whether the operator has confirmed that the cluster takes no backups.</summary>
    public bool IsDisabled { get; init; }

    /// <summary>Whether the operator has confirmed that the cluster from which this one was built is gone.</summary>
    public bool ExpiresInherited { get; init; }

    /// <summary>Whether the cluster takes backups.</summary>
    public bool IsOn => (Repository ?? Command) is not null;

    internal static SettingSchema Schema { get; } = Section("backup", "Scheduled backups. A schedule has the five fields of cron, in UTC.",
    [
        Text("repository", "The pgBackRest repository. Set by patroni-raft backup setup."),
        Text("command", "Command that takes a backup on the primary, instead of repository."),
        Ranged("retention", SettingType.Integer, "Number of full backups that the repository keeps.", 1, LargestRetention, "2", Dynamic),
        Ranged("retention_days", SettingType.Integer,
            "The repository also keeps all backups that a recovery to this many days ago needs. "
                + "A new backup setup without a chosen retention sets 7.",
            1, LargestRetention, "", Dynamic),
        Of("disabled", SettingType.Boolean, "Confirms that backups were turned off on purpose, which ends the problem backup.stopped.", "false", places: Dynamic),
        Of("expire_inherited", SettingType.Boolean,
            "After init --from-repo: confirms that the original cluster is gone, so that its backups may expire.", "false", places: Dynamic),
        Text("schedule", "When to take a differential backup."),
        Text("full_schedule", "When to take a full backup."),
        Text("verify_schedule", "When to verify the newest backup by restoring it."),
        Text("verify_command", "Command that checks the restored copy."),
        Text("verify_directory", "Directory for the restored copy. By default, the copy is beside the data directory."),
        Ranged("stall_timeout", SettingType.Duration, "A run without progress fails after this time. With command, the default is no limit.",
            1000, LeaseTimings.MaxMs, "30min", Dynamic),
    ], Dynamic);

    /// <summary>The directory or the bucket in a value of <c>backup.repository</c>, without the part that identifies the options.</summary>
    public static string? LocationOf(string? repository) =>
        repository is not null && repository.LastIndexOf('#') is > 0 and var end ? repository[..end] : repository;

    /// <summary>The first time of a schedule after a given time, in Unix milliseconds. Null without a valid schedule.</summary>
    public static long? Next(string? schedule, long? afterUnixMs) =>
        schedule is not null && afterUnixMs is { } after && CronExpression.TryParse(schedule, out CronExpression? cron)
            ? cron.GetNextOccurrence(DateTimeOffset.FromUnixTimeMilliseconds(after), TimeZoneInfo.Utc)?.ToUnixTimeMilliseconds()
            : null;

    /// <summary>Reads the section.</summary>
    public static BackupSettings Read(SettingMap section)
    {
        string? Value(string key) => SettingReader.Text(section[key])?.Trim() is { Length: > 0 } text ? text : null;
        return new(Value("repository"), Value("command"), SettingReader.Integer(section["retention"]) ?? 2, Value("schedule"), Value("full_schedule"),
            Value("verify_schedule"), Value("verify_command"), Value("verify_directory"), SettingReader.Milliseconds(section["stall_timeout"]))
        {
            RetentionDays = SettingReader.Integer(section["retention_days"]),
            ExpiresInherited = SettingReader.Boolean(section["expire_inherited"]) == true,
            IsDisabled = SettingReader.Boolean(section["disabled"]) == true,
        };
    }

    internal static void Check(SettingMap section, ICollection<ConfigurationProblem> problems, int featureLevel)
    {
        void Refuse(string key, string why) =>
            problems.Add(new("backup." + key, why, ConfigurationProblemKind.OutOfRange, section[key]?.Line ?? 0, section[key]?.Source));

        BackupSettings read = Read(section);
        if (read is { Repository: not null, Command: not null }) Refuse("command", "cannot be combined with backup.repository; remove one of them");
        if (read.Command is not null && section["retention"] is SettingScalar) Refuse("retention", "has no effect with backup.command; remove it");
        foreach (SettingEntry entry in section.Entries.Where(static entry => entry.Key is "retention_days" or "disabled" or "expire_inherited"))
        {
            // Earlier versions refuse the key, and every member must come to the same result.
            if (featureLevel < RecoveryWindowLevel)
            {
                problems.Add(new("backup." + entry.Key, $"needs feature level {RecoveryWindowLevel}: upgrade all members first",
                    ConfigurationProblemKind.UnknownKey, 0, null));
            }
        }
        if (read is { Command: not null, RetentionDays: not null }) Refuse("retention_days", "has no effect with backup.command; remove it");
        if (read is { Repository: null, ExpiresInherited: true })
            Refuse("expire_inherited", "needs a repository; run 'patroni-raft backup setup' first");
        if (read is { IsOn: true, IsDisabled: true })
            Refuse("disabled", "cannot be combined with backup.repository or backup.command; to turn backups off, set backup={disabled: true}");
        if (read.VerifyDirectory is [not '/', ..]) Refuse("verify_directory", "must be an absolute path");
        foreach ((string key, string? schedule) in
            new[] { ("schedule", read.Schedule), ("full_schedule", read.FullSchedule), ("verify_schedule", read.VerifySchedule) })
        {
            if (schedule is null) continue;
            if (!Classic().IsMatch(schedule) || Next(schedule, 0) is null)
                Refuse(key, "must be a valid minute, hour, day, month and weekday in cron's format, such as '30 1 * * *'; the day or the weekday must be *");
            else if (!read.IsOn) Refuse(key, "needs a backup tool; run 'patroni-raft backup setup', or set backup.command");
        }
    }

    private static SettingSchema Text(string key, string description) => Of(key, SettingType.Text, description, places: Dynamic);

    // All members must accept the same schedules, so the library's extensions are excluded.
    // With a day and a weekday, cron runs on either, but the library only on both.
    [GeneratedRegex(@"^(@(hourly|daily|weekly|monthly)|([-0-9*/,]+\s+){2}(\*(\s+([-0-9*/,]|[A-GI-Za-gi-z][A-Za-z]{2})+){2}|[-0-9*/,]+\s+([-0-9*/,]|[A-GI-Za-gi-z][A-Za-z]{2})+\s+\*))$")]
    private static partial Regex Classic();
}
