namespace Patroni.Raft.StateMachine.Values;

/// <summary>The WAL of one member that is not part of the leader's history, as it was found before a rewind or a re-clone.</summary>
/// <param name="SavedUnixMs">When it was first found. This identifies the summary on its member, also after a later attempt has completed it.</param>
/// <param name="Timeline">The last timeline that the member and the leader have in common.</param>
/// <param name="ForkLsn">Where the two histories separate; zero when that is unknown.</param>
/// <param name="EndLsn">The end of the last valid record; zero when no record could be read.</param>
/// <param name="Commits">The number of COMMIT and COMMIT_PREPARED records after the fork, without the agent's own; -1 when unknown.</param>
/// <param name="FirstCommitUnixMs">The earliest commit time that was read; 0 when there is none.</param>
/// <param name="LastCommitUnixMs">The latest commit time that was read; 0 when there is none.</param>
/// <param name="Directory">The directory that holds the copy; empty when there is no copy.</param>
/// <param name="Command">The shell command that shows the copied transaction records; empty when there is no copy.</param>
/// <param name="Problem">Why the copy or the count is incomplete; empty when both are complete.</param>
public sealed record DiscardedWal(
    long SavedUnixMs, TimelineId Timeline, Lsn ForkLsn, Lsn EndLsn, long Commits, long FirstCommitUnixMs, long LastCommitUnixMs,
    string Directory, string Command, string Problem);
