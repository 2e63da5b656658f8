namespace Patroni.Raft.Raft.Log;

/// <summary>The log refuses an operation that would break a rule of Raft; nothing was written.</summary>
internal sealed class LogRefusedException(string message) : InvalidOperationException(message);

/// <summary>A file of the log is damaged, missing or of a later version; nothing was changed.</summary>
internal sealed class LogDamagedException(string message) : IOException(message + Advice)
{
    private const string Advice =
        " The agent cannot start with a damaged Raft log. If the other members have a quorum, remove this member with "
            + "`patroni-raft raft remove`, move its Raft directory away and join again with raft.join. Otherwise, see the "
            + "recovery from a lost quorum in docs/membership.md.";
}
