using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <summary>
/// The acts of <see cref="Plot.SecondSite"/>: the other site fails over and is cut off, and operators move the primary between the sites with tokens. What
/// they began they bring to its end.
/// </summary>
internal sealed partial class Nemesis
{
    private bool isMoving;

    private void DisturbSites()
    {
        RemoteSite remote = world.Remote!;
        if (isMoving || world.Log.State.Leadership is not Led)
        {
            Cut(remote);
            return;
        }
        if (!world.Log.State.IsStandbyCluster)
        {
            GiveBack(remote);
            return;
        }
        switch (world.Rng.Between(0, 5))
        {
            case 0 or 1:
                Say("the remote site fails over");
                remote.FailOver();
                break;
            case 2: Cut(remote); break;
            case 3: Crash(world.NodeOf(world.Log.State.Leader!.Value)!); break;
            default: TakeOver(remote); break;
        }
    }

    private void Cut(RemoteSite remote)
    {
        Say("the link between the sites is cut");
        remote.IsCut = true;
        world.After(world.Rng.Between(500, 15_000), () => remote.IsCut = false);
    }

    /// <summary>The remote site is demoted; when all members have come to its end, this cluster is promoted.</summary>
    private void TakeOver(RemoteSite remote)
    {
        isMoving = true;
        Say("the remote site is demoted");
        remote.Demote();
        Until(() => world.Options.Mutation == Mutation.TokenNotAwaited || world.Nodes.TrueForAll(node => !node.HasPostgres || remote.IsReachedBy(node))
            || AsksForPrimary(remote), () =>
        {
            if (!AsksForPrimary(remote))
            {
                Repeat(RemoteSite.None, static state => state.Following is null, () => isMoving = false);
                return;
            }
            Say("the remote site is promoted again, as the standby leader asks for");
            remote.TakeBack();
            isMoving = false;
        });
    }

    /// <summary>Whether the standby leader says that it is on a timeline which the demoted site has lost.</summary>
    private bool AsksForPrimary(RemoteSite remote) =>
        world.Log.State.Leader is { } leader && world.NodeOf(leader) is { Pg.HasData: true } node
        && node.LastDecision?.Rule == NodeRule.All["standby.diverged"]
        && node.Pg.Wal.Timeline < remote.Wal.Timeline && !remote.Wal.Branch.History.Any(fork => fork.Timeline == node.Pg.Wal.Timeline);

    /// <summary>This cluster is demoted; when the remote site has come to its end, that one is promoted.</summary>
    private void GiveBack(RemoteSite remote)
    {
        isMoving = true;
        Repeat(RemoteSite.Section, static state => state.IsStandbyCluster,
            () => Until(() => DemotionToken.Of(world.Log.State) is { } token && HasComeTo(remote, token), () =>
        {
            remote.TakeBack();
            isMoving = false;
        }));
    }

    /// <summary>What <c>promote-cluster --token</c> waits for; where it says that the site must be set up anew, people do that.</summary>
    private bool HasComeTo(RemoteSite remote, DemotionToken token)
    {
        if (token.IsExceededBy(remote.Wal.Timeline, remote.Wal.End) && !remote.IsCut && world.Log.State.Leader is { } leader
            && world.NodeOf(leader) is { HostUp: true, HostIsFrozen: false, Pg: { HasData: true, State: Processes.Standby } } source)
        {
            Say($"the remote site is set up anew from {source.Name}");
            remote.SetUpAnew(source);
            // An init system has started the demoted primary again. The token is refused, so the operator promotes without it.
            if (token.IsExceededBy(remote.Wal.Timeline, remote.Wal.End)) return true;
        }
        return remote.Wal.Timeline >= token.Timeline && remote.Wal.End > token.ShutdownLsn && !token.IsExceededBy(remote.Wal.Timeline, remote.Wal.End);
    }

    /// <summary>A standby cluster removes no data by itself: people do what a member asks for.</summary>
    private void FollowAdvice()
    {
        foreach (SimNode node in world.Nodes)
        {
            if (node.LastDecision?.Rule != NodeRule.All["standby.unrecorded"] || node.Request != NodeRequest.None) continue;
            Say($"an operator reinitializes {node.Name}, as it asks for");
            node.Request = NodeRequest.Reinitialize;
            node.Wake();
        }
        LetLeadWhoHasTheEnd();
        world.After(5000, FollowAdvice);
    }

    /// <summary>The demoted primary was lost before it had sent its last WAL, for which the other site waits: people bring about an election.</summary>
    private void LetLeadWhoHasTheEnd()
    {
        if (world.Remote is not { IsWritable: false, TheirEnd: { } end } remote || end.IsPrefixOf(remote.Wal)) return;
        if (world.Log.State is not { Leader: { } leader, Handover: null, IsStandbyCluster: true }) return;
        bool HasEnd(SimNode node) => node.HasPostgres && node.Pg.HasData && end.IsPrefixOf(node.Pg.Wal);
        if (HasEnd(world.NodeOf(leader)!) || world.Nodes.Find(HasEnd) is not { HostUp: true } former) return;
        Say($"an operator takes the standby leader down, so that {former.Name} is elected, which has the end of the demoted cluster");
        Crash(world.NodeOf(leader)!, 2 * (int)world.Log.State.Settings.TtlMs);
    }

    private void Repeat(string patch, Func<ClusterState, bool> isDone, Action then)
    {
        if (isDone(world.Log.State))
        {
            then();
            return;
        }
        if (world.Log.State.Config.Version > 0 && world.Log.State.Config.Settings.IsStandbyCluster != (patch == RemoteSite.Section)) Patch(patch);
        world.After(1500, () => Repeat(patch, isDone, then));
    }

    private void Until(Func<bool> condition, Action then)
    {
        if (condition()) then();
        else world.After(100, () => Until(condition, then));
    }
}
