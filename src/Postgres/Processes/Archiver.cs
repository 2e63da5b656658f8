using System.Text.RegularExpressions;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// PostgreSQL's archiver. Before version 14 pg_stat_activity does not show it, and a server that shuts down answers nobody: it is known by its title.
/// </summary>
public sealed partial class Archiver
{
    private readonly int postmaster, pid;

    private Archiver(int postmaster, int pid) => (this.postmaster, this.pid) = (postmaster, pid);

    /// <summary>Whether the process still runs.</summary>
    public bool IsAlive => Is(pid) && ProcFs.ReadStat(pid)?.ParentPid == postmaster;

    /// <summary>The process of its <c>archive_command</c>, or null.</summary>
    public int? Command => ProcFs.ChildrenOf(pid).Where(static child => !Is(child)).Select(static child => (int?)child).FirstOrDefault();

    /// <summary>Whether it is archiving a file, by a command or by a library.</summary>
    public bool IsBusy => ProcFs.CommandLineOf(pid)?.Contains(" archiving ", StringComparison.Ordinal) == true || Command is not null;

    /// <summary>Whether the server still sends WAL to a standby or a consumer.</summary>
    public bool HasSendersBeside => WalSenders.Of(postmaster).Any();

    /// <summary>Finds a server's archiver, and marks its commands so that they can outlive the server.</summary>
    public static Archiver? Find(Postmaster? server, string dataDir)
    {
        if (server is null || ProcFs.ChildrenOf(server.Pid).FirstOrDefault(Is) is not (> 0 and var pid)) return null;
        new ArchiveMark(dataDir).Set(pid);
        return new(server.Pid, pid);
    }

    /// <summary>Makes it finish its file and begin no other. Without a shutdown, a new archiver starts after a minute or two (pgarch.c).</summary>
    public void Finish() => Signal(Libc.SigTerm);

    /// <summary>Ends the pause after <see cref="Finish"/>. The archiver exits normally, and PostgreSQL starts a new one.</summary>
    public void Restart() => Signal(Libc.SigUsr2);

    /// <summary>Kills the archiver, but not its command. PostgreSQL takes this for a crash, so the shutdown checkpoint must be on disk.</summary>
    public void Kill() => Signal(Libc.SigKill);

    /// <summary>Whether a process is one; not when it is gone.</summary>
    internal static bool Is(int pid) => ProcFs.CommandLineOf(pid) is { } title && HasTitle(title);

    /// <summary>Whether a command line is an archiver's, with <c>cluster_name</c> or without.</summary>
    internal static bool HasTitle(string commandLine) => Title().IsMatch(commandLine);

    private void Signal(int signal)
    {
        using ProcessWatch? watch = ProcessWatch.TryOpen(pid);
        if (IsAlive) _ = watch?.Signal(signal);
    }

    [GeneratedRegex(@"^postgres: (?:[^\0]*: )?archiver(?:[ \0]|$)")]
    private static partial Regex Title();
}
