using System.Globalization;
using System.Text;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Storage;

namespace Patroni.Raft.Raft.Identity;

/// <summary>
/// The file <c>superseded.raft</c>: the generation that force-new-cluster created without this node, as a decimal number. It
/// keeps the node out of its old group after a restart, when the new group may be unreachable.
/// </summary>
internal static class GenerationMark
{
    public const string FileName = "superseded.raft";

    /// <summary>The newer generation; 0 if the file is missing, or the directory has since reached that generation.</summary>
    /// <exception cref="LogDamagedException">The file is damaged.</exception>
    public static long Load(ILogDirectory directory, GroupIdentity own)
    {
        if (!directory.Exists(FileName)) return 0;
        if (!long.TryParse(directory.ReadAll(FileName), NumberStyles.None, CultureInfo.InvariantCulture, out long generation))
            throw new LogDamagedException($"{Path.Combine(directory.Path, FileName)} cannot be read: it contains no generation.");
        return generation > own.Generation ? generation : 0;
    }

    public static void Save(ILogDirectory directory, long generation) =>
        AtomicFile.Write(directory, FileName, Encoding.ASCII.GetBytes(generation.ToString(CultureInfo.InvariantCulture)));
}
