using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Where the running PostgreSQL listens. Port, addresses and socket directories hold from its start to its end, whatever was configured since: whoever looked
/// for it where it is configured would not find it until it is restarted.
/// </summary>
internal static partial class ListeningPlace
{
    /// <summary>The settings with port, addresses and socket directory of the running server; as they are when none runs.</summary>
    public static PostgresSettings Of(PostgresSettings settings) =>
        PostmasterPidFile.Read(settings.DataDir) is { } file
            ? Of(settings, file, DurableFile.TryRead(Path.Combine(settings.DataDir, "postmaster.opts")) ?? "")
            : settings;

    /// <summary>The same.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="file">postmaster.pid, which names the first address only.</param>
    /// <param name="options">postmaster.opts, the server's command line.</param>
    internal static PostgresSettings Of(PostgresSettings settings, PostmasterPidFile file, string options)
    {
        // Before it has a state its command line is that of the server before it.
        if (file is { IsStandalone: true } or { State: PostmasterState.Unknown } or { Port: 0 }) return settings;
        string? given = Addresses().Matches(options).LastOrDefault()?.Groups[1].Value;
        // One that is made or restored is there for its maker alone, on a socket of his own.
        if (given is "") return settings;
        return settings with
        {
            Port = file.Port,
            // Where somebody else started it by its files alone nobody tells all of its addresses.
            ListenAddresses = given is null ? settings.ListenAddresses
                : [.. given.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)],
            UnixSocketDirectories = Path.IsPathRooted(file.SocketDirectory) ? [file.SocketDirectory] : settings.UnixSocketDirectories,
        };
    }

    [GeneratedRegex("""["-]listen[_-]addresses=([^"]*)""")]
    private static partial Regex Addresses();
}
