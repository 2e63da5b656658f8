using System.Net;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <content>Members and leadership on request. Voters are never removed by the program itself.</content>
public sealed partial class RaftNode
{
    private static readonly TimeSpan MembershipTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan InvitationTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Asks a node on its Raft port who it is.</summary>
    /// <exception cref="IOException">It does not answer, or not to us; the message is a sentence for the operator and names a setting that differs.</exception>
    public async Task<RaftPeer> GetPeerAsync(EndPoint peer, CancellationToken cancellation)
    {
        try
        {
            var facts = peer.Equals(SelfEndPoint) ? Facts : await client.GetFactsAsync(peer, cancellation);
            return new RaftPeer(facts.Self, facts.Identity.ClusterId, facts.Identity.Generation, facts.Members, facts.Leader, facts.Metadata);
        }
        catch (IOException e)
        {
            throw new IOException(PeerTrust.WhyUnanswered(peer, SelfEndPoint, options.Security, e), e);
        }
    }

    /// <summary>
    /// Adds a node that waits with <see cref="RaftOptions.Join"/>: it catches up first, then becomes a voter. Leader only, one change at a time.
    /// </summary>
    public async Task<MembershipChange> AddMemberAsync(EndPoint address, CancellationToken cancellation)
    {
        if (cluster is not { } current || !current.IsLeading)
        {
            return NotLeading();
        }

        if (Members.Contains(address))
        {
            return AlreadyVoter(address);
        }

        if (await InviteAsync(address, asVoter: true, cancellation) is { } refusal)
        {
            return refusal;
        }

        return await ChangeAsync(
            token => current.AddMemberAsync(address, token),
            () => Members.Contains(address),
            $"{RaftAddress.Format(address)} is a voter now.",
            new MembershipChange(MembershipChangeStatus.Unreachable, $"{RaftAddress.Format(address)} could not catch up "
                + "with the Raft log. Check its agent log and the network, then try again."),
            cancellation);
    }

    /// <summary>Removes a voter; leader only, and not the leader itself. Stop the removed node afterwards.</summary>
    public async Task<MembershipChange> RemoveMemberAsync(EndPoint address, CancellationToken cancellation)
    {
        if (cluster is not { } current || !current.IsLeading)
        {
            return NotLeading();
        }

        if (!Members.Contains(address))
        {
            return new MembershipChange(MembershipChangeStatus.NotMember, $"{RaftAddress.Format(address)} is not a member "
                + "of the Raft group.");
        }

        if (address.Equals(SelfEndPoint))
        {
            return new MembershipChange(MembershipChangeStatus.IsLeader, "The Raft leader cannot remove itself. Run "
                + "`patroni-raft raft transfer` first.");
        }

        return await ChangeAsync(
            token => current.RemoveMemberAsync(address, token),
            () => !Members.Contains(address),
            $"{RaftAddress.Format(address)} is no longer a member. Stop its agent.",
            new MembershipChange(MembershipChangeStatus.Unknown, "The membership change was not committed. Check "
                + "`patroni-raft raft status`, then try again."),
            cancellation);
    }

    /// <summary>Makes the leader, here or elsewhere, step down; another node follows in less than a second as a rule.</summary>
    /// <returns>Whether a leader stepped down.</returns>
    public async Task<bool> ResignAsync(CancellationToken cancellation)
    {
        if (cluster is not { } current)
        {
            return false;
        }

        try
        {
            return await current.ResignAsync(cancellation);
        }
        catch (Exception e) when (e is MemberUnavailableException || IsProposalFailure(e))
        {
            cancellation.ThrowIfCancellationRequested();
            return false;
        }
    }

    /// <summary>
    /// Makes the named member lead. The library can only let a leader resign, and then the node with the shortest election timeout wins each
    /// time (finding 13); so all others are asked to stand aside until the target leads or its time is over. The group has no
    /// leader for about one election timeout at each try.
    /// </summary>
    /// <returns>Whether it leads now.</returns>
    public async Task<bool> TransferAsync(EndPoint target, TimeSpan timeout, CancellationToken cancellation)
    {
        if (!Members.Contains(target))
        {
            return false;
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, stopping.Token);
        limit.CancelAfter(timeout);
        try
        {
            while (true)
            {
                if (LeaderEndPoint is { } leader)
                {
                    if (leader.Equals(target))
                    {
                        return true;
                    }

                    await AskToStandAsideAsync(leader, target, limit.Token);
                }

                using var pause = CancellationTokenSource.CreateLinkedTokenSource(limit.Token);
                pause.CancelAfter(StandAsideTime);
                while (!target.Equals(LeaderEndPoint) && !pause.IsCancellationRequested)
                {
                    await Task.WhenAny(leadershipMoved.Task, Task.Delay(LookInterval, pause.Token));
                }

                limit.Token.ThrowIfCancellationRequested();
            }
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return target.Equals(LeaderEndPoint);
        }
    }

    private TimeSpan StandAsideTime => (3 * options.ElectionTimeoutUpper) + LookInterval;

    /// <summary>The followers first, so that none of them is ahead of the target when the leader resigns.</summary>
    private async Task AskToStandAsideAsync(EndPoint leader, EndPoint target, CancellationToken cancellation)
    {
        var followers = Members.Except([target, leader, .. SilentVoters]);
        await Task.WhenAll(followers.Select(AskAsync));
        await AskAsync(leader);

        async Task AskAsync(EndPoint member)
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            limit.CancelAfter(options.ElectionTimeoutUpper);
            try
            {
                await (member.Equals(SelfEndPoint)
                    ? StandAsideAsync(target, StandAsideTime, limit.Token)
                    : client.StandAsideAsync(member, target, StandAsideTime, limit.Token));
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                // Down or slow: it will hardly be the next leader, and if so the next try follows.
            }
        }
    }

    private async Task StandAsideAsync(EndPoint target, TimeSpan duration, CancellationToken cancellation)
    {
        if (cluster is not { } current || target.Equals(SelfEndPoint))
        {
            return;
        }

        if (current.IsLeading)
        {
            await ResignAsync(cancellation);
        }

        await current.StandAsideAsync(cancellation);
        _ = Task.Run(() => StandAgainAsync(current, target, duration), CancellationToken.None);
    }

    private async Task StandAgainAsync(ConsensusRun current, EndPoint target, TimeSpan duration)
    {
        try
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(stopping.Token);
            limit.CancelAfter(duration);
            while (!limit.IsCancellationRequested && !target.Equals(current.Leader))
            {
                await Task.WhenAny(leadershipMoved.Task, Task.Delay(LookInterval, limit.Token));
            }

            await current.StandAgainAsync(stopping.Token);
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            // The node is being stopped.
        }
    }

    private MembershipChange NotLeading() => new(
        MembershipChangeStatus.NotLeader,
        LeaderEndPoint is { } leader ? $"This node is not the Raft leader. Send the request to {RaftAddress.Format(leader)}." :
            "There is no Raft leader. Check that a majority of the agents are running, then try again.");

    private static MembershipChange AlreadyVoter(EndPoint address) => new(
        MembershipChangeStatus.AlreadyMember, $"{RaftAddress.Format(address)} is already a member. If that node "
            + "lost its Raft directory, run `patroni-raft raft remove` for it first.");

    /// <summary>Asks the new node who it is, and opens a future voter for this group.</summary>
    private async Task<MembershipChange?> InviteAsync(EndPoint address, bool asVoter, CancellationToken cancellation)
    {
        var name = RaftAddress.Format(address);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(InvitationTimeout);
        try
        {
            var facts = await client.GetFactsAsync(address, limit.Token);
            if (!facts.Self.Equals(address))
            {
                return new MembershipChange(MembershipChangeStatus.Unreachable, $"The node at {name} has raft.self_addr "
                    + $"{RaftAddress.Format(facts.Self)}. Use that address.");
            }

            if (!facts.HasLog || (facts.Identity.IsKnown ? facts.Identity != meta.Identity : facts.Members.Length > 0))
            {
                return new MembershipChange(
                    MembershipChangeStatus.NotEmpty,
                    $"{name} cannot be added: it is forming a new Raft group or has the data of another group. Start that "
                        + "node with an empty Raft directory and raft.join.");
            }

            if (!asVoter)
            {
                return null;
            }

            if (facts.Metadata.ContainsKey(VoterKey))
            {
                return new MembershipChange(MembershipChangeStatus.WantsNoVote, $"{name} has raft.voter: false, so it cannot become a voter.");
            }

            if (facts.WantedTransport != transport.Name)
            {
                return new MembershipChange(
                    MembershipChangeStatus.OtherTransport,
                    $"{name} has raft.transport: {facts.WantedTransport}, but this Raft group uses {transport}. The "
                        + "setting must be the same on all nodes.");
            }

            await client.InviteAsync(address, meta.Identity, limit.Token);
            // A non-voter must start its consensus first.
            while (options.NonVoters?.Contains(name) == true && facts is { Transport.Length: 0 } or { Log.IsBusy: true })
            {
                await Task.Delay(RetryDelay, limit.Token);
                facts = await client.GetFactsAsync(address, limit.Token);
            }

            return null;
        }
        catch (Exception e) when (e is IOException || (e is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            return new MembershipChange(MembershipChangeStatus.Unreachable, PeerTrust.WhyUnanswered(address, SelfEndPoint, options.Security, e));
        }
    }

    private static async Task<MembershipChange> ChangeAsync(
        Func<CancellationToken, Task<bool>> change, Func<bool> isDone, string done, MembershipChange otherwise, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(MembershipTimeout);
        try
        {
            return await change(limit.Token) && isDone() ? new MembershipChange(MembershipChangeStatus.Done, done) : otherwise;
        }
        // The exact type is one of the transport's own.
        catch (RaftProtocolException)
        {
            return new MembershipChange(MembershipChangeStatus.AnotherChangeRuns, "Another membership change is in "
                + "progress. Try again when it has finished.");
        }
        catch (Exception e) when (IsProposalFailure(e) || e is MemberUnavailableException)
        {
            cancellation.ThrowIfCancellationRequested();
            return new MembershipChange(MembershipChangeStatus.Unknown,
                "The result of the membership change is unknown, because it timed out or the Raft leader changed. Check "
                    + "`patroni-raft raft status` before you try again.");
        }
    }
}
