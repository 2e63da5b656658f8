using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Reads the process title of the WAL receiver, for a standby that cannot be queried.</summary>
public static partial class WalReceiver
{
    /// <summary>
    /// The position that the WAL receiver of a postmaster has flushed; null if it does not stream, and with
    /// <c>update_process_title = off</c>.
    /// </summary>
    public static Lsn? FlushedBy(int postmaster) => ProcFs.ChildrenOf(postmaster)
        .Select(static child => Title().Match(ProcFs.CommandLineOf(child) ?? ""))
        .FirstOrDefault(static title => title.Success) is { } found
        ? Lsn.Parse(found.Groups["lsn"].Value)
        : null;

    [GeneratedRegex(@"^postgres: (?:[^\0]*: )?walreceiver +streaming (?<lsn>[0-9A-F]{1,8}/[0-9A-F]{1,8})")]
    private static partial Regex Title();
}
