using System.Collections.Immutable;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The settings in the files that the operator owns, read at one moment.</summary>
/// <param name="OwnFile">The name of postgresql.base.conf, or of <c>custom_conf</c>.</param>
/// <param name="Own">The values in that file and in the files that it includes.</param>
/// <param name="AlterSystem">The values in postgresql.auto.conf.</param>
public sealed record UserFileReading(
    string OwnFile, ImmutableSortedDictionary<string, string> Own, ImmutableSortedDictionary<string, string> AlterSystem)
{
    /// <summary>The reading of a node without files.</summary>
    public static UserFileReading None { get; } = new("", ServerParameters.None, ServerParameters.None);

    /// <summary>Reads the files. A disk can hang, so the HA loop must not call this.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read a file.</exception>
    public static UserFileReading Read(PostgresSettings settings)
    {
        string own = new UserFiles(settings).Present;
        return new(Path.GetFileName(own), ValuesOf(own), ValuesOf(Path.Combine(settings.DataDir, "postgresql.auto.conf")));
    }

    internal static ImmutableSortedDictionary<string, string> ValuesOf(string path) =>
        UserFileTrial.ValuesIn(UserFileTrial.Read(path));
}
