using System.Globalization;
using System.Security.Cryptography;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Decides whether a work mark still describes the files in the data directory. The mark lies outside the directory, so it survives when an operator replaces
/// the data. Every way of restoring data, and every start of PostgreSQL, replaces or changes global/pg_control.
/// </summary>
internal static class WorkEvidence
{
    private const long Second = 1_000_000_000;

    /// <summary>A tool that fills a directory creates its first file within this time.</summary>
    private const long FirstFileLimit = 60 * Second;

    /// <summary>The identity of the control file and a digest of its content, separated by a space; "none" when there is no control file.</summary>
    internal static string ControlStamp(string dataDir) => File.Exists(ControlFile(dataDir))
        ? $"{ControlIdentity(dataDir)} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(ControlFile(dataDir))))}"
        : "none";

    /// <summary>
    /// Flushes the files by which a mark is judged. The tools do not flush them, and a durable mark must not describe a
    /// state that a power loss undoes. The label comes first, because it explains a change of the control file.
    /// </summary>
    internal static void Flush(string dataDir)
    {
        foreach (string path in new[] { Path.Combine(dataDir, "backup_label"), ControlFile(dataDir) }.Where(File.Exists))
        {
            using (FileStream file = File.OpenRead(path)) DurableFile.Flush(file);
            DurableFile.FsyncDirectory(Path.GetDirectoryName(path)!);
        }
    }

    /// <summary>The identity of the control file. PostgreSQL and pg_rewind overwrite that file in place, so they keep its identity.</summary>
    internal static string ControlIdentity(string dataDir) =>
        Libc.TimesOf(ControlFile(dataDir)) is { } file ? string.Create(CultureInfo.InvariantCulture, $"{file.Inode}:{file.Born}") : "none";

    /// <summary>Whether the control file is the same file as when the mark was written.</summary>
    internal static bool HasSameControlFile(DirectoryWork work) => work.Control?.Split(' ')[0] == ControlIdentity(work.DataDir);

    /// <summary>Whether the files are those that the marked work left.</summary>
    internal static bool Matches(DirectoryWork work)
    {
        string dataDir = work.DataDir;
        bool isRewind = work.Kind == DirectoryWorkKind.Rewind;
        // Without a control file it is no cluster. pg_rewind never removes that file.
        if (Libc.TimesOf(ControlFile(dataDir)) is not { } control) return !isRewind;
        if (work.Control == ControlStamp(dataDir) || work.IsRecoveringStandby && HasSameControlFile(work)) return true;
        if (work.IsSealed) return false;
        // The agent did not see the tool end, so the tool may have written the control file. The mark has its start time in whole seconds.
        long started = work.StartedAt.ToUnixTimeSeconds() * Second;
        if (!isRewind)
            return !HasForeignFiles(work) && Directory.EnumerateFileSystemEntries(dataDir).Append(ControlFile(dataDir))
                .Any(path => Libc.TimesOf(path)?.Created - started is >= -Second and <= FirstFileLimit);
        if (work.Control is not null) return HasSameControlFile(work) && HasRewindLabel(dataDir);
        // Earlier versions recorded nothing about the control file.
        return control.Changed <= started + Second || control.Born <= started + Second && HasRewindLabel(dataDir);
    }

    /// <summary>
    /// Whether the directory holds something that the marked tool cannot have written, because an operator copied data over its leftovers. pg_basebackup never
    /// copies postmaster.opts. initdb puts the time in the upper half of the system identifier.
    /// </summary>
    private static bool HasForeignFiles(DirectoryWork work)
    {
        if (work.Source.StartsWith("basebackup ", StringComparison.Ordinal)) return File.Exists(Path.Combine(work.DataDir, "postmaster.opts"));
        // After a power loss, an unflushed control file may consist of zeros.
        return work.Source == "initdb" && DataDirectory.ReadSystemIdentifier(work.DataDir) is > 0 and var identifier
            && (long)(identifier >> 32) < work.StartedAt.ToUnixTimeSeconds();
    }

    /// <summary>A power loss can leave the label without content. No usable backup has such a label.</summary>
    private static bool HasRewindLabel(string dataDir) =>
        DurableFile.ReadOrNull(Path.Combine(dataDir, "backup_label")) is { } label
        && (label.Trim('\0').Length == 0 || label.Split('\n').Contains("BACKUP METHOD: pg_rewind"));

    private static string ControlFile(string dataDir) => Path.Combine(dataDir, "global", "pg_control");
}
