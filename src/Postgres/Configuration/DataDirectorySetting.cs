using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// The parameter <c>data_directory</c> in the operator's files. PostgreSQL prefers it to <c>-D</c>, and would then run
/// on files that the agent neither prepares nor fences. Ignoring the parameter could start outdated data.
/// </summary>
public static class DataDirectorySetting
{
    private const string Name = "data_directory";

    /// <summary>Why no server may be started with the present files, or null.</summary>
    public static string? WhyRefused(PostgresSettings settings)
    {
        var files = new UserFiles(settings);
        string generated = DurableFile.TryRead(files.Configuration) ?? "";
        // PostgreSQL does not take this parameter from postgresql.auto.conf.
        (string File, string Value)? line = generated.StartsWith(UserFiles.HeaderStart, StringComparison.Ordinal)
            && UserFileTrial.ValuesIn(generated).GetValueOrDefault(Name) is { } edited
                ? (files.Configuration, edited)
                : UserFileTrial.LinesOf(files.Present, Name).Cast<(string, string)?>().LastOrDefault();
        return line is var (file, value) && IsOther(settings, value)
            ? $"{Name} in {file} names {value}, but postgresql.data_dir is {settings.DataDir}; remove that line. "
                + "If you have moved the data, also set postgresql.data_dir, and restart the service"
            : null;
    }

    /// <summary>Turns the lines that a copy has brought from another host into comments.</summary>
    internal static void DisableCopied(PostgresSettings settings)
    {
        var inData = new UserFiles(settings with { ConfigDir = null, CustomConf = null });
        string[] copied = [inData.Configuration, inData.Own, settings.CustomConf ?? inData.Own];
        string[] changed =
        [
            .. copied.SelectMany(static path => UserFileTrial.LinesOf(path, Name))
                .Where(line => IsOther(settings, line.Value) && LiveData.Contains(settings.DataDir, line.File))
                .Select(static line => Libc.RealPath(line.File) ?? line.File).Distinct(),
        ];
        foreach (string file in changed)
        {
            // Latin-1 keeps every byte of the other lines.
            string text = UserFileTrial.Without(Encoding.Latin1.GetString(File.ReadAllBytes(file)), [Name]);
            DurableFile.Write(file, Encoding.Latin1.GetBytes(text), File.GetUnixFileMode(file));
        }
    }

    /// <summary>The server starts in the data directory. A path that is not valid UTF-8 cannot be compared.</summary>
    private static bool IsOther(PostgresSettings settings, string value) => !value.Contains('\uFFFD')
        && DirectoryIdentity.Of(Path.Combine(settings.DataDir, value)) != DirectoryIdentity.Of(settings.DataDir);
}
