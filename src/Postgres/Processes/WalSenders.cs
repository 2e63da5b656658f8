namespace Patroni.Raft.Postgres.Processes;

/// <summary>Finds WAL senders by their process titles, because a server that shuts down answers no query.</summary>
public static class WalSenders
{
    /// <summary>The process IDs of a postmaster's physical and logical WAL senders.</summary>
    public static IEnumerable<int> Of(int postmaster) => ProcFs.ChildrenOf(postmaster)
        .Where(static child => ProcFs.CommandLineOf(child)?.Contains(": walsender ", StringComparison.Ordinal) == true);
}
