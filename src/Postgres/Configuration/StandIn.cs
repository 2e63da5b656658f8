using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// Gives PostgreSQL, for the length of one start, another text in the place of a file, and then the file back as people left it. A note in the state directory
/// sees to that also when the agent ended in between.
/// </summary>
internal sealed class StandIn(PostgresSettings settings, string name)
{
    private const UnixFileMode Usual = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private string Note => Path.Combine(settings.StateDirectory, name + ".stand-in");
    private string Aside => Path.Combine(settings.StateDirectory, name + ".aside");

    /// <summary>Puts a text in the place of a file; a file that is missing has it from now on. Returns whether that changed anything.</summary>
    internal bool Take(string path, string text)
    {
        // Where a link leads to: the link stays.
        path = File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path;
        if (DurableFile.ReadOrNull(path) is not { } present)
        {
            DurableFile.Write(path, text);
            return true;
        }
        if (present == text) return false;
        DurableFile.Write(Aside, File.ReadAllBytes(path), Usual);
        DurableFile.Write(Note, $"{path}\n{text}");
        DurableFile.Write(path, text, File.GetUnixFileMode(path));
        return true;
    }

    /// <summary>Puts the file back, unless somebody wrote it anew meanwhile. Returns whether it did.</summary>
    internal bool GiveBack()
    {
        if (DurableFile.ReadOrNull(Note)?.Split('\n', 2) is not [var path, var text]) return false;
        bool stands = File.Exists(Aside) && DurableFile.ReadOrNull(path) == text;
        if (stands) DurableFile.Write(path, File.ReadAllBytes(Aside), File.GetUnixFileMode(path));
        DurableFile.Delete(Note);
        DurableFile.Delete(Aside);
        return stands;
    }
}
