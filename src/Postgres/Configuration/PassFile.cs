using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>One line of a password file.</summary>
/// <param name="Address">Server.</param>
/// <param name="User">Whose password; users without one need no line.</param>
public sealed record PassFileEntry(PostgresAddress Address, Credentials User);

/// <summary>
/// The password file through which libpq programs and the WAL receiver get passwords (manual, "The Password File"):
/// command lines and primary_conninfo can be read by others, this file has mode 0600.
/// </summary>
public static class PassFile
{
    /// <summary>Replaces the file. Returns whether its content changed.</summary>
    public static bool Write(string path, ImmutableArray<PassFileEntry> entries)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        string content = Format(entries);
        if (DurableFile.ReadOrNull(path) == content) return false;
        // The file is written before every start of a standby or a tool. During a switchover, clients wait for this write.
        DurableFile.WriteUnflushed(path, content, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return true;
    }

    /// <summary>The content: any database, exactly that server and user. Of two passwords, the one that the server accepted last.</summary>
    public static string Format(ImmutableArray<PassFileEntry> entries) => string.Concat(entries
        .Where(static entry => entry.User.Password is not null)
        .SelectMany(static entry => HostsOf(entry.Address),
            static (entry, host) =>
                $"{Escape(host)}:{entry.Address.Port}:*:{Escape(entry.User.Username)}:{Escape(PasswordChoice.For(entry.Address, entry.User)!)}\n")
        .Distinct());

    // libpq reads one line for each entry: a line break cannot be expressed and would split the entry.
    internal static string Escape(string field) => field.Replace("\\", @"\\").Replace(":", @"\:").ReplaceLineEndings("");

    // libpq looks for "localhost" when it connects through the default socket directory, named or not (passwordFromFile), and which one that is was decided
    // when it was built.
    private static string[] HostsOf(PostgresAddress address) =>
        address.Host.Length == 0 ? ["localhost"] : address.Host[0] == '/' ? [address.Host, "localhost"] : [address.Host];
}
