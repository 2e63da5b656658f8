using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Archiving;

/// <summary>The settings by which PostgreSQL keeps WAL.</summary>
/// <param name="Archives">Whether <c>archive_mode</c> is on.</param>
/// <param name="Summarizes">Whether <c>summarize_wal</c> is on.</param>
/// <param name="KeepBytes"><c>wal_keep_size</c>.</param>
public sealed record WalRetention(bool Archives, bool Summarizes, long KeepBytes)
{
    /// <summary>Reads them from the configuration files.</summary>
    /// <exception cref="IOException">The configuration cannot be read.</exception>
    public static async Task<WalRetention> ReadAsync(PostgresSettings settings, ControlData control, CancellationToken cancellation)
    {
        (string name, long unit) = control.MajorVersion >= 13 ? ("wal_keep_size", 1L << 20) : ("wal_keep_segments", control.WalSegmentSizeBytes);
        string keep = await ArchiveSettings.ReadAsync(settings, name, cancellation);
        long? bytes = long.TryParse(keep, out long count) ? count * unit : SettingReader.Bytes(new SettingScalar(keep, SettingScalarKind.Text));
        return new(await ArchiveSettings.ModeAsync(settings, cancellation) != "off",
            control.MajorVersion >= 17 && await ArchiveSettings.ReadAsync(settings, "summarize_wal", cancellation) != "off",
            bytes ?? throw new IOException($"{name} has the unknown value '{keep}'"));
    }
}
