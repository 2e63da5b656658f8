namespace Patroni.Raft.Postgres;

/// <summary>
/// The agent's own directory beside the data directory: marks, output of PostgreSQL while it starts, password files of tools. Nobody else may enter it.
/// </summary>
public static class StateDirectory
{
    private const UnixFileMode Own = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>Makes it when it is missing, and closes one that an earlier version left open; a string says why that is impossible.</summary>
    public static string? Prepare(string path)
    {
        try
        {
            Create(path);
            if ((File.GetUnixFileMode(path) & ~Own) is var others && others != 0) File.SetUnixFileMode(path, Own);
            return null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return $"cannot restrict the permissions of {path} (postgresql.state_dir): {ErrorText.Of(error)}";
        }
    }

    internal static void Create(string path) => Directory.CreateDirectory(path, Own);
}
