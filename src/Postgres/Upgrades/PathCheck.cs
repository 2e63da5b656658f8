using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>Finds the configured paths that would stop working in a major upgrade. No message shows a command, which can contain a secret.</summary>
/// <param name="layout">The member's directories.</param>
/// <param name="moves">Whether the data directory gets a new path.</param>
internal sealed class PathCheck(UpgradeLayout layout, bool moves)
{
    /// <summary>The settings of the agent that name a file in the data directory. A clone starts without these files.</summary>
    public IEnumerable<string> InData(IEnumerable<KeyValuePair<string, string>> settings) => settings
        .Where(setting => PathsIn(setting.Value).Where(File.Exists).Any(path => Reaches(layout.Data, path) || (moves && Reaches(layout.Data + ".agent", path))))
        .Select(static setting => setting.Key).Distinct();

    /// <summary>Why a parameter of the server would name a missing file, or null.</summary>
    /// <param name="name">The parameter.</param>
    /// <param name="value">Its value.</param>
    /// <param name="file">The file that sets it.</param>
    public string? WhyLost(string name, string value, string file)
    {
        if (file.Length == 0 || name is "external_pid_file" or "stats_temp_directory" or "primary_conninfo") return null;
        if (name.EndsWith("file", StringComparison.Ordinal) && Path.GetFullPath(value, layout.Data) is var full && File.Exists(full)
            && !CarriedFiles.Carries(Path.GetRelativePath(layout.Data, full).Split('/')[0]))
            return $"{name} names {full}, which pg_upgrade does not keep. Move the file out of the data directory";
        return moves && PathsIn(value).Any(path => Reaches(layout.Data, path) && !UpgradeLayout.Mention(layout.Data).IsMatch(path))
            ? $"{name} leads through a symbolic link into {layout.Data}, which moves. In {file}, use a path that is relative to the data directory"
            : null;
    }

    private static bool Reaches(string directory, string path) => UpgradeLayout.IsIn(directory, path) || LiveData.Contains(directory, path);

    private static IEnumerable<string> PathsIn(string value) =>
        value.Split([' ', '=', ':', ',', '"', '\'']).Append(value).Where(static word => word is ['/', ..]);
}
