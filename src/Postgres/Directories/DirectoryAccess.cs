using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>Whether this user may write to a directory, or make it.</summary>
public static class DirectoryAccess
{
    private const int WriteAndEnter = 3;

    /// <summary>Why not, or null; changes nothing.</summary>
    public static string? WhyNotWritten(string path)
    {
        if (Directory.Exists(path))
            return Libc.Access(path, WriteAndEnter) == 0 ? null : $"user {Environment.UserName} cannot write to {path}: "
                + $"{Libc.Describe(Libc.LastError)}";
        if (File.Exists(path)) return $"{path} is not a directory";
        string? parent = Path.GetDirectoryName(path.TrimEnd('/'));
        while (parent is not null && !Directory.Exists(parent)) parent = Path.GetDirectoryName(parent);
        return parent is not null && Libc.Access(parent, WriteAndEnter) == 0
            ? null
            : $"{path} does not exist and cannot be created in {parent} by user {Environment.UserName}";
    }
}
