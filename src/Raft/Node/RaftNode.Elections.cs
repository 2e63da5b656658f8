using System.Net;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <content>
/// Applies an <see cref="ElectionPlan"/> while the group has no leader. The library reads its settings only at its
/// start, so a change of plan restarts the consensus. For Raft, that equals a restart of the node.
/// </content>
public sealed partial class RaftNode
{
    private ElectionPlan plan = ElectionPlan.Usual;
    private Task<NodeFacts?[]>? survey;
    private long nextSurvey;
    private long lastUnsettled;

    /// <returns>Whether the consensus was restarted.</returns>
    private async Task<bool> ReviewElectionAsync(TimeSpan leaderless, CancellationToken cancellation)
    {
        if (leadership.Leader is null || store!.TermAt(CommitIndex) != Term) lastUnsettled = Environment.TickCount64;
        var chosen = leadership.Leader is null ? await PlanWithoutLeaderAsync(leaderless, cancellation) : PlanWithLeader();
        if (chosen is null) return false;

        if (chosen.FsyncAllowance > plan.FsyncAllowance) LogSlowDisks(logger, (long)chosen.FsyncAllowance.TotalMilliseconds);
        if (chosen.VotesOnly) LogUnknownCandidates(logger, string.Join(", ", chosen.UnknownCandidates.Select(RaftAddress.Format)));
        plan = chosen;
        await BeginAnewAsync(transport, cancellation);
        return true;
    }

    /// <summary>
    /// A follower returns to the usual plan when it has caught up, and the proposals that waited for the election have
    /// had time to commit. The leader keeps its plan, because a restart would depose it.
    /// </summary>
    private ElectionPlan? PlanWithLeader()
    {
        survey = null;
        var settled = TimeSpan.FromMilliseconds(Environment.TickCount64 - lastUnsettled);
        return !plan.IsUsual && !SelfEndPoint.Equals(leadership.Leader) && settled > 4 * plan.FsyncAllowance
            ? ElectionPlan.Usual
            : null;
    }

    /// <summary>The survey runs in the background: a silent peer must not delay the news of a leader.</summary>
    private async Task<ElectionPlan?> PlanWithoutLeaderAsync(TimeSpan leaderless, CancellationToken cancellation)
    {
        var timeout = options.ElectionTimeoutLower;
        if (survey is { IsCompleted: true } finished)
        {
            (survey, nextSurvey) = (null, Environment.TickCount64 + (long)timeout.TotalMilliseconds);
            NodeFacts[] peers = [.. (await finished).OfType<NodeFacts>()];
            return store!.WritingFor < StallLimit ? plan.Next(Facts, peers, timeout) : null;
        }

        bool isDue = leaderless > options.ElectionTimeoutUpper || ElectionPlan.IsSlow(store!.RecentFsync, timeout);
        if (survey is null && isDue && !IsRemoved && Environment.TickCount64 >= nextSurvey)
        {
            // An unknown candidate has made contact by asking for a vote.
            var peers = Members.Union(contacts.HeardWithin(30 * timeout)).Where(peer => !peer.Equals(SelfEndPoint));
            survey = Task.WhenAll(peers.Select(peer => AskAsync(peer, timeout / 2, cancellation)));
            _ = survey.ContinueWith(_ => Wake(), TaskScheduler.Default);
        }

        return null;
    }

    /// <summary>For <see cref="AppendRepeater"/>. A follower that has long been silent is not asked.</summary>
    private async Task<LogFacts?> AskFollowerAsync(EndPoint member, CancellationToken cancellation) =>
        cluster?.AddressOf(member) is { } follower && contacts.SinceHeard(follower) < StallLimit
            ? (await AskAsync(follower, options.ElectionTimeoutLower / 2, cancellation))?.Log
            : null;

    [LoggerMessage(Level = LogLevel.Warning,
        Message = "There is no Raft leader, and the disks are slow. The Raft election now allows {Milliseconds} ms for "
            + "each fsync. Check the disk of raft.data_dir on every node")]
    private static partial void LogSlowDisks(ILogger logger, long milliseconds);

    [LoggerMessage(Level = LogLevel.Information,
        Message = "This node missed a change of the Raft membership. It accepts vote requests from {Candidates} until it has caught up")]
    private static partial void LogUnknownCandidates(ILogger logger, string candidates);
}
