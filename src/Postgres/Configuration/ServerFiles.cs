using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Markers;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>What a data directory contributes to the complete list of its settings.</summary>
/// <param name="MajorVersion">The version of PostgreSQL.</param>
/// <param name="IsStandby">Whether PostgreSQL runs or would start as a standby.</param>
public sealed record ServerFiles(int MajorVersion, bool IsStandby)
{
    /// <summary>The settings in the operator's files.</summary>
    public UserFileReading User { get; init; } = UserFileReading.None;

    /// <summary>The size of a WAL segment in bytes.</summary>
    public long SegmentBytes { get; init; } = ParameterTranslation.UsualSegmentBytes;

    /// <summary>The values that the agent changes while it runs, such as <c>synchronous_standby_names</c>.</summary>
    public ImmutableSortedDictionary<string, string> Runtime { get; init; } = ServerParameters.None;

    /// <summary>The values that the agent has derived from the machine. Only the agent knows its own limits.</summary>
    public ImmutableSortedDictionary<string, string> Tuned { get; init; } = ServerParameters.None;

    /// <summary>The values in postgresql.conf and its included files. Null if the file was not read.</summary>
    public ImmutableSortedDictionary<string, string>? Written { get; init; }

    /// <summary>The lines of the <c>hba_file</c>.</summary>
    public ImmutableArray<string> HbaLines { get; init; } = [];

    /// <summary>Reads a data directory. Null if there is none, or if this user cannot read it.</summary>
    public static ServerFiles? Read(PostgresSettings settings)
    {
        try
        {
            if (!int.TryParse(DurableFile.TryRead(Path.Combine(settings.DataDir, "PG_VERSION")), out int major)) return null;
            var files = new UserFiles(settings);
            UserFileReading user = UserFileReading.Read(settings);
            ImmutableSortedDictionary<string, string> written = UserFileReading.ValuesOf(files.Configuration);
            string hba = user.AlterSystem.GetValueOrDefault("hba_file") ?? written.GetValueOrDefault("hba_file", files.Hba);
            string[] runtime = [ArchiveOverrides.FileName, SynchronousNames.FileName, AwaitedStandbys.FileName];
            return new(major, SignalFiles.HasStandby(settings.DataDir))
            {
                User = user,
                SegmentBytes = ParameterTranslation.SegmentBytesOf(settings.DataDir),
                Runtime = ServerParameters.Of(
                    runtime.SelectMany(name => UserFileReading.ValuesOf(Path.Combine(settings.EffectiveConfigDir, name)))),
                Tuned = MachineTuning.In(DurableFile.TryRead(files.Configuration) ?? ""),
                Written = written,
                HbaLines = [.. (DurableFile.TryRead(hba) ?? "").Split('\n')],
            };
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
