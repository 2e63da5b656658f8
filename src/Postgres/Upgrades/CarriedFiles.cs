using System.Text;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>Carries over what pg_upgrade leaves behind: configuration files, certificates, logs and other files of the operator.</summary>
/// <param name="major">The version that gets the files.</param>
/// <param name="moves">The directories whose paths change.</param>
internal sealed partial class CarriedFiles(int major, params (string From, string To)[] moves)
{
    private static readonly string[] OfServer =
    [
        "base", "global", "PG_VERSION", "lost+found", "current_logfiles", "backup_manifest", "pg_commit_ts", "pg_dynshmem", "pg_logical", "pg_multixact",
        "pg_notify", "pg_replslot", "pg_serial", "pg_snapshots", "pg_stat", "pg_stat_tmp", "pg_subtrans", "pg_tblspc", "pg_twophase", "pg_upgrade_output.d",
        "pg_wal", "pg_xact",
    ];

    /// <summary>Whether an entry of the data directory is carried over. The member keeps its incarnation, because it keeps every commit.</summary>
    public static bool Carries(string name) => name is DataIncarnation.FileName || !(OfServer.Contains(name) || Transient().IsMatch(name));

    /// <summary>Fills a data directory.</summary>
    public void OfData(string from, string to)
    {
        Carry(from, to, static entry => Carries(entry.Name) || entry is DirectoryInfo { Extension: ".tmp" });
        // Operators link this directory to another disk.
        (string own, string staged) = (Path.Combine(from, "base", "pgsql_tmp"), Path.Combine(to, "base", "pgsql_tmp"));
        if (new FileInfo(own).LinkTarget is not { } link || !Directory.Exists(Path.Combine(to, "base"))) return;
        if (new FileInfo(staged).LinkTarget is not null) return;
        LiveData.TryDelete(staged, from);
        File.CreateSymbolicLink(staged, Retarget(link, Path.Combine(from, "base")));
    }

    /// <summary>Fills a separate configuration directory.</summary>
    public void OfConfiguration(string from, string to) => Carry(from, to, static entry => !Transient().IsMatch(entry.Name));

    /// <summary>A configuration file for the new version. The text is Latin-1, so that every byte is kept.</summary>
    internal string Translate(string text)
    {
        foreach ((string from, string to) in moves.Where(static move => move.From != move.To))
            text = UpgradeLayout.Mention(AsLatin1(from)).Replace(text, _ => AsLatin1(to));
        return Setting().Replace(text, setting => !RemovedParameters.IsGone(setting.Groups[1].Value, major) ? setting.Value
            : setting.Groups[1].Value.Equals("force_parallel_mode", StringComparison.OrdinalIgnoreCase) ? "debug_parallel_query"
            : $"# PostgreSQL {major} does not have this parameter: {setting.Value}");
    }

    private void Carry(string from, string to, Func<FileSystemInfo, bool> isWanted)
    {
        Directory.CreateDirectory(to, File.GetUnixFileMode(from));
        foreach (FileSystemInfo entry in new DirectoryInfo(from).EnumerateFileSystemInfos().Where(isWanted))
        {
            string target = Path.Combine(to, entry.Name);
            if (entry is DirectoryInfo { LinkTarget: null })
            {
                Carry(entry.FullName, target, static _ => true);
                continue;
            }
            File.Delete(target);
            if (entry.LinkTarget is { } link) File.CreateSymbolicLink(target, Retarget(link, from));
            else if (IsConfiguration(entry.Name) && File.ReadAllText(entry.FullName, Encoding.Latin1) is var text)
                DurableFile.Write(target, Encoding.Latin1.GetBytes(Translate(text)), entry.UnixFileMode);
            else if (Libc.Link(entry.FullName, target) != 0) DurableFile.Copy(entry.FullName, target);
        }
        DurableFile.FsyncDirectory(to);
    }

    /// <summary>The target of a symbolic link after the moves. A relative link that leaves a moved directory becomes absolute.</summary>
    private string Retarget(string link, string directory)
    {
        string Moved(string path) =>
            moves.FirstOrDefault(move => UpgradeLayout.IsIn(move.From, path)) is ({ } from, { } to) ? to + path[from.Length..] : path;
        string target = Moved(Path.GetFullPath(link, directory));
        return Path.GetFullPath(link, Moved(directory)) == target ? link : target;
    }

    /// <summary>Whether the paths in a file of this name are translated.</summary>
    internal static bool IsConfiguration(string name) =>
        name.EndsWith(".conf", StringComparison.Ordinal) || name.EndsWith(".conf.backup", StringComparison.Ordinal);

    private static string AsLatin1(string text) => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(text));

    [GeneratedRegex(@"^[ \t]*(\w+)(?=[ \t=])", RegexOptions.Multiline)]
    private static partial Regex Setting();

    /// <summary>Files that describe the old server, its WAL or its backups. The agent writes <see cref="SynchronousNames"/> again.</summary>
    [GeneratedRegex(@"^(postmaster\.|patroni\.raft\.|backup_label|tablespace_map|\.s\.PGSQL\.)|\.(signal|tmp)$")]
    private static partial Regex Transient();
}
