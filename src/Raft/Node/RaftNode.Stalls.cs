using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using Microsoft.Extensions.Logging;

namespace Patroni.Raft.Raft.Node;

/// <content>
/// A leader whose disk hangs. Heartbeats need no disk: the others would follow it for as long as that lasts, and nothing would be committed.
/// </content>
public sealed partial class RaftNode
{
    private TimeSpan StallLimit
        => options.LongestWrite > 2 * options.ElectionTimeoutUpper ? options.LongestWrite : 2 * options.ElectionTimeoutUpper;

    /// <summary>Whether the others can elect a leader without the vote of this node, which would have to be written.</summary>
    private bool AreOthersEnough()
    {
        var members = Members;
        var heard = members.Count(member => !member.Equals(SelfEndPoint) && contacts.SinceHeard(member) < options.ElectionTimeoutUpper);
        return heard > members.Length / 2;
    }

    /// <summary>
    /// Gives up leadership when the log stands still, which takes no write. To lead again takes one, because a candidate notes its new term first: so this node
    /// cannot be elected before its disk is back, and then follows whoever leads.
    /// </summary>
    /// <returns>Whether leadership was given up.</returns>
    private async Task<bool> LeaveIfStalledAsync(ConsensusRun current, CancellationToken cancellation)
    {
        if (store!.WritingFor < StallLimit || !SelfEndPoint.Equals(current.Leader) || !AreOthersEnough())
        {
            return false;
        }

        LogStalled(logger, directory.Files.Path, StallLimit.TotalSeconds);
        if (!await TryStepDownAsync(current, cancellation) && SelfEndPoint.Equals(current.Leader))
        {
            // The library changes its state in one step at a time, and one that waits for the disk would keep this one out.
            await BeginAnewAsync(transport, cancellation);
        }

        return true;
    }

    private async Task<bool> TryStepDownAsync(ConsensusRun current, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(options.ElectionTimeoutUpper);
        try
        {
            return await current.StepDownAsync(limit.Token).WaitAsync(limit.Token);
        }
        catch (Exception e) when (e is MemberUnavailableException or RaftProtocolException || IsProposalFailure(e))
        {
            return false;
        }
    }

    [LoggerMessage(Level = LogLevel.Error,
        Message = "The disk of the Raft log in {Path} hangs: a write has not finished within {Seconds} s. This node "
            + "steps down as Raft leader. Check that disk")]
    private static partial void LogStalled(ILogger logger, string path, double seconds);
}
