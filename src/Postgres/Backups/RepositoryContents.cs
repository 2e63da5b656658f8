using System.Text;
using System.Text.Json;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>A backup in the repository.</summary>
/// <param name="Label">pgBackRest's name for it.</param>
/// <param name="SystemIdentifier">The database system.</param>
/// <param name="Major">The PostgreSQL version.</param>
/// <param name="ArchiveId">The directory of its WAL.</param>
/// <param name="FirstSegment">The first WAL file that it needs.</param>
/// <param name="Ended">The end, in whole seconds.</param>
/// <param name="Bytes">The size of the databases.</param>
/// <param name="HasPageErrors">Whether pgBackRest found invalid page checksums.</param>
/// <param name="SegmentBytes">The size of a WAL segment.</param>
/// <param name="Configuration">The dynamic configuration at that time, if an agent took the backup.</param>
public sealed record StoredBackup(string Label, ulong SystemIdentifier, int Major, string ArchiveId, string FirstSegment,
    DateTimeOffset Ended, long Bytes, bool HasPageErrors, int SegmentBytes, string? Configuration)
{
    /// <summary>The position at which the backup is consistent.</summary>
    public Lsn End { get; init; }

    /// <summary>The size of its own files in the repository, without the manifest.</summary>
    public long StoredBytes { get; init; }

    /// <summary>The earlier backups that hold some of its files.</summary>
    public IReadOnlyList<string> References { get; init; } = [];

    /// <summary>Whether it is a full backup.</summary>
    public bool IsFull { get; init; }

    /// <summary>Whether an incident caused it, instead of a schedule or an operator.</summary>
    public bool IsExtra { get; init; }

    internal SegmentRange First => SegmentRange.Parse(FirstSegment, SegmentBytes) ?? SegmentRange.Of(default, 0);
}

/// <summary>The result of <c>pgbackrest info</c> for one stanza.</summary>
/// <param name="Exists">Whether the repository has the stanza.</param>
/// <param name="Backups">The backups, oldest first.</param>
/// <param name="LastSegment">The newest WAL file of the stanza's current database system, or null.</param>
public sealed record RepositoryContents(bool Exists, IReadOnlyList<StoredBackup> Backups, string? LastSegment)
{
    internal const string ConfigurationKey = "patroni-raft-config", SegmentKey = "patroni-raft-segment-size", ExtraKey = "patroni-raft-extra";
    private const int Unreadable = 99, UsualSegmentBytes = 1 << 24;

    /// <summary>False if pgBackRest reports that no process on this host holds the backup lock.</summary>
    public bool MayBeBackingUp { get; init; } = true;

    /// <summary>The settings with which the newest backup was taken; null if it does not record them.</summary>
    public BackupSettings? NewestSettings() =>
        Backups is [.., { Configuration: { } json }] && SettingJson.ParseObject(json, []) is { } stored ? BackupSettings.Read(stored.Section("backup")) : null;

    /// <summary>Whether the archive has WAL that a primary on this timeline cannot have written.</summary>
    public bool IsAheadOf(TimelineId timeline) => SegmentRange.Parse(LastSegment ?? "", UsualSegmentBytes)?.Timeline > timeline;

    /// <exception cref="IOException">The repository cannot be read. pgBackRest exits with 0 in this case.</exception>
    internal static RepositoryContents Parse(JsonElement info, Func<string, string> mask)
    {
        JsonElement stanza = info[0], status = stanza.GetProperty("repo")[0].GetProperty("status");
        if (status.GetProperty("code").GetInt32() == Unreadable)
            throw new IOException($"pgBackRest cannot read the repository: {mask(status.GetProperty("message").GetString()!)}. "
                + "If it is encrypted, --options-file must have its repo1-cipher-pass");
        JsonElement[] systems = [.. stanza.GetProperty("db").EnumerateArray()];
        return new(systems.Length > 0, [.. stanza.GetProperty("backup").EnumerateArray().Select(backup => Read(backup, systems))],
            stanza.GetProperty("archive").EnumerateArray().Select(static archive => archive.GetProperty("max").GetString()).LastOrDefault())
        {
            MayBeBackingUp = !(stanza.TryGetProperty("status", out JsonElement state) && state.TryGetProperty("lock", out JsonElement locks)
                && locks.TryGetProperty("backup", out JsonElement own) && own.TryGetProperty("held", out JsonElement held)
                && held.ValueKind == JsonValueKind.False),
        };
    }

    private static StoredBackup Read(JsonElement backup, JsonElement[] systems)
    {
        string? Note(string key) =>
            backup.TryGetProperty("annotation", out JsonElement notes) && notes.TryGetProperty(key, out JsonElement note) ? note.GetString() : null;
        int id = backup.GetProperty("database").GetProperty("id").GetInt32();
        JsonElement system = systems.First(one => one.GetProperty("id").GetInt32() == id);
        string version = system.GetProperty("version").GetString()!;
        return new(backup.GetProperty("label").GetString()!, system.GetProperty("system-id").GetUInt64(), int.Parse(version.Split('.')[0]),
            $"{version}-{id}", backup.GetProperty("archive").GetProperty("start").GetString() ?? "",
            DateTimeOffset.FromUnixTimeSeconds(backup.GetProperty("timestamp").GetProperty("stop").GetInt64()),
            backup.GetProperty("info").GetProperty("size").GetInt64(),
            backup.TryGetProperty("error", out JsonElement error) && error.ValueKind == JsonValueKind.True,
            int.TryParse(Note(SegmentKey), out int bytes) ? bytes : UsualSegmentBytes,
            Note(ConfigurationKey) is { } encoded ? Encoding.UTF8.GetString(Convert.FromBase64String(encoded)) : null)
        {
            End = backup.TryGetProperty("lsn", out JsonElement lsn) ? Lsn.Parse(lsn.GetProperty("stop").GetString()!) : default,
            References = backup.GetProperty("reference") is { ValueKind: JsonValueKind.Array } labels
                ? [.. labels.EnumerateArray().Select(static label => label.GetString()!)]
                : [],
            StoredBytes = backup.GetProperty("info").GetProperty("repository").GetProperty("delta").GetInt64(),
            IsFull = backup.GetProperty("type").ValueEquals("full"),
            IsExtra = Note(ExtraKey) is not null,
        };
    }
}
