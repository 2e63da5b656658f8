using System.Diagnostics;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// Tells followers at once what is committed. The library lets them know with the next entry or heartbeat, up to 0.4 election timeouts later: whoever must see
/// the state that follows from its own proposal before it goes on would wait so long at every step of a failover. A round of heartbeats is sent when no other
/// proposal is in flight that would bring the news anyway, nor follows at once: that would have to wait for the round.
/// </summary>
internal sealed class CommitNews(TimeSpan limit, CancellationToken cancellation)
{
    private static readonly TimeSpan NextProposal = TimeSpan.FromMilliseconds(1);

    /// <summary>Where one proposal follows the other, each brings the news of the last, and a timer for every commit would only delay them.</summary>
    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(8);

    /// <summary>A timer of 1 ms takes up to a tick of the kernel, which is often 4 ms. The few commits of a failover are announced without it.</summary>
    private const int ImmediateRounds = 16;
    private static readonly TimeSpan ImmediatePeriod = TimeSpan.FromMilliseconds(250);
    private TimeSpan pause = NextProposal;
    private long periodStart;
    private int roundsInPeriod;
    private int proposing;
    private int isNew;
    private int isTelling;

    /// <summary>A proposal is on its way.</summary>
    public void Begin() => Interlocked.Increment(ref proposing);

    /// <summary>It is committed, or failed.</summary>
    public void End(ConsensusRun run)
    {
        if (Interlocked.Decrement(ref proposing) > 0)
        {
            return;
        }

        Interlocked.Exchange(ref isNew, 1);
        if (Interlocked.Exchange(ref isTelling, 1) == 0)
        {
            _ = TellAsync(run);
        }
    }

    private async Task TellAsync(ConsensusRun run)
    {
        do
        {
            while (Volatile.Read(ref isNew) == 1)
            {
                // Yields in any case, so that the proposer gets its answer first.
                await Task.Delay(NextPause(), CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
                // A round that began before a commit does not tell of it.
                Interlocked.Exchange(ref isNew, 0);
                if (Volatile.Read(ref proposing) == 0)
                {
                    pause = NextProposal;
                    await TellOnceAsync(run);
                }
                else if (pause < LongestPause)
                {
                    pause *= 2;
                }
            }

            Interlocked.Exchange(ref isTelling, 0);
        }
        while (Volatile.Read(ref isNew) == 1 && Interlocked.Exchange(ref isTelling, 1) == 0);
    }

    private TimeSpan NextPause()
    {
        if (Stopwatch.GetElapsedTime(periodStart) >= ImmediatePeriod)
        {
            (periodStart, roundsInPeriod) = (Stopwatch.GetTimestamp(), 0);
        }

        return ++roundsInPeriod <= ImmediateRounds ? TimeSpan.Zero : pause;
    }

    private async Task TellOnceAsync(ConsensusRun run)
    {
        try
        {
            using var patience = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            patience.CancelAfter(limit);
            await run.ConfirmLeadershipAsync(patience.Token);
        }
        catch (Exception e) when (e is IOException || RaftNode.IsProposalFailure(e))
        {
            // The next heartbeat, or the next leader, tells it.
        }
    }
}
