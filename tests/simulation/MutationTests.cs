using System.Collections.Concurrent;
using System.Globalization;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.Simulation;

/// <summary>
/// An oracle that finds nothing proves nothing: every safety rule broken on purpose, around the product and never in it, must be found. <c>MUTATION_SEEDS=n</c>
/// looks longer, <c>MUTATION=name</c> at one rule; the table says which seed found what. A rule that others cover is broken together with what covers it, see
/// <see cref="Mutation"/>; the plots are those that the product itself must survive.
/// </summary>
public sealed class MutationTests(ITestOutputHelper output)
{
    /// <summary>In which plot each must be found within <see cref="Seeds"/> seeds, and by which invariants.</summary>
    private static readonly (Mutation Rule, Plot Plot, string[] Invariants)[] Rules =
    [
        (Mutation.NoDriftMargin, Plot.None, ["b", "h"]),
        (Mutation.NoKillBudget, Plot.None, ["b", "h"]),
        (Mutation.CaptureAfterAccept, Plot.None, ["b"]),
        (Mutation.RetryWithNewCapture, Plot.None, ["b"]),
        (Mutation.ExpireWithoutIndexCheck, Plot.None, ["b"]),
        (Mutation.ExpireWithoutEpochCheck, Plot.None, ["b"]),
        (Mutation.UnboundedLeaseExpired, Plot.None, ["a", "b", "h"]),
        (Mutation.AdoptedWithoutDeadline, Plot.None, ["a"]),
        (Mutation.PrimaryAnsweredPastDeadline, Plot.None, ["a", "b"]),
        (Mutation.ClocksNotCompared, Plot.HeldGuests, ["a", "b"]),
        (Mutation.AgentKilledWithoutGuard, Plot.None, ["a", "b"]),
        (Mutation.AgentStoppedWithoutGuard, Plot.None, ["a", "b"]),
        (Mutation.GuardNotRestored, Plot.None, ["a", "b"]),
        (Mutation.UnguardedLeads, Plot.Ailments, ["a", "b"]),
        (Mutation.ArmedByObservation, Plot.None, ["a", "b", "c"]),
        (Mutation.ArmedOnlyWhenCurrent, Plot.Unprovable, ["a", "b"]),
        (Mutation.OrphansUnseen, Plot.None, ["a", "b", "c"]),
        (Mutation.ReleasedAfterOneScan, Plot.None, ["c"]),
        (Mutation.ReleaseBeforeStopped, Plot.None, ["c"]),
        (Mutation.StandWithUnknownEnd, Plot.None, ["e"]),
        (Mutation.StandNotFrozen, Plot.None, ["e", "j"]),
        (Mutation.LineageCheckOff, Plot.None, ["e", "g", "j"]),
        (Mutation.FenceNotAsked, Plot.Orders, ["t"]),
        (Mutation.MarkCheckOff, Plot.DeafReplicas, ["e", "g"]),
        (Mutation.PromiseNotKept, Plot.None, ["a", "h"]),
        (Mutation.MajorityPromises, Plot.None, ["a", "h"]),
        (Mutation.CaptureAfterPromises, Plot.None, ["a", "h"]),
        (Mutation.VacuumHeld, Plot.None, ["j", "q"]),
        (Mutation.FormerSlotsKept, Plot.Slots, ["q"]),
        (Mutation.AbsentMembersKept, Plot.Slots, ["q"]),
        (Mutation.SlotsMovedToEnd, Plot.Slots, ["r"]),
        (Mutation.IgnoredSlotsDropped, Plot.Slots, ["s"]),
        (Mutation.SyncAddBeforeFlush, Plot.Standbys, ["f"]),
        (Mutation.SyncRemovalReversed, Plot.Standbys, ["f"]),
        (Mutation.SyncPositionBeforeReload, Plot.Standbys, ["f"]),
        (Mutation.SyncStateBelieved, Plot.Standbys, ["f", "k"]),
        (Mutation.OtherDataCounted, Plot.Backups, ["f"]),
        (Mutation.SetResetAtElection, Plot.Standbys, ["f"]),
        (Mutation.SubstituteTrustedEarly, Plot.Libraries, ["f"]),
        (Mutation.FeedsNotHeldUp, Plot.Feeds, ["m"]),
        (Mutation.FeedbackNotAwaited, Plot.Copies, ["u"]),
        (Mutation.CopiesMovedToEnd, Plot.Copies, ["v"]),
        (Mutation.RemoteTimelineDoubted, Plot.SecondSite, ["o"]),
        (Mutation.StandbyLeaderPromoted, Plot.SecondSite, ["n"]),
        (Mutation.TokenNotAwaited, Plot.SecondSite, ["p"]),
        (Mutation.EpochsReused, Plot.FormedAnew, ["d"]),
        (Mutation.StaleStandCounted, Plot.LateStands, ["e", "j"]),
        (Mutation.FollowMarkOff, Plot.DeafReplicas, ["e", "g"]),
        (Mutation.RewindBeforeCheckpoint, Plot.EarlyRejoins, ["j"]),
        (Mutation.RewindRunTwice, Plot.EarlyRejoins, ["j"]),
        (Mutation.PromiseNotDurable, Plot.Promises, ["a", "h"]),
        (Mutation.PromiseWhileStanding, Plot.Promises, ["a", "h"]),
        (Mutation.TopologyNotEnforced, Plot.Topologies, ["a", "h"]),
        (Mutation.PendingTopologyNotAsked, Plot.Topologies, ["a", "h"]),
        (Mutation.RevertUnnoticed, Plot.BestCopy, ["x"]),
        (Mutation.HandPromotionElected, Plot.BestCopy, ["x"]),
        (Mutation.RemovedWithoutEvidence, Plot.BestCopy, ["y"]),
        (Mutation.RemovedWithoutPermission, Plot.BestCopy, ["y"]),
        (Mutation.RecloneTurnIgnored, Plot.BestCopy, ["y"]),
        (Mutation.RecordLengthGuessed, Plot.BestCopy, ["y"]),
        (Mutation.RevertUnexplained, Plot.BestCopy, ["z"]),
        (Mutation.PortNotProbed, Plot.Stalls, ["live"]),
        (Mutation.SynchronousSetNotHeld, Plot.Stalls, ["live"]),
        (Mutation.ServedClientsIgnored, Plot.Stalls, ["calm"]),
        (Mutation.StuckSenderIgnored, Plot.Stalls, ["live"]),
        (Mutation.FailingLoginsIgnored, Plot.Stalls, ["live"]),
        (Mutation.OnlyCopyNotRestarted, Plot.Stalls, ["live"]),
        (Mutation.NoReadOnlyRestart, Plot.Stalls, ["live"]),
        (Mutation.CutOffStandbyLeaderKept, Plot.StandbyStalls, ["live"]),
        (Mutation.HungStandbyLeaderKept, Plot.StandbyStalls, ["live"]),
        (Mutation.CatchUpSkipped, Plot.CatchUp, ["live"]),
        (Mutation.BacklogAbandoned, Plot.Slowness, ["gap"]),
        (Mutation.StandbysRetainNothing, Plot.Archives, ["gap"]),
        (Mutation.ArchiveSkipped, Plot.Archives, ["skip"]),
        (Mutation.ShutdownLimited, Plot.Slowness, ["slow"]),
        (Mutation.FormerPrimaryBacksUp, Plot.BackupRuns, ["backup"]),
        (Mutation.AbandonedBackupKeptOpen, Plot.BackupRuns, ["backup"]),
        (Mutation.ConnectionsTrusted, Plot.Evidence, ["f", "ack"]),
        (Mutation.UnreplayedWalIgnored, Plot.Evidence, ["ack"]),
        (Mutation.WalFilesTrusted, Plot.Evidence, ["f"]),
        (Mutation.RecoveryTargetIgnored, Plot.Evidence, ["f"]),
        (Mutation.UpstreamSegmentTrusted, Plot.LostWal, ["copy"]),
        (Mutation.LostWalStreamed, Plot.LostWal, ["copy"]),
        (Mutation.LostWalStopped, Plot.LostWal, ["copy"]),
    ];

    /// <summary>Late seeds that found a mutation. They are tried first, so an outdated entry only costs time.</summary>
    private static readonly Dictionary<Mutation, int> LateSeeds = new()
    {
        [Mutation.StandWithUnknownEnd] = 48, [Mutation.AbsentMembersKept] = 61, [Mutation.SetResetAtElection] = 96,
        [Mutation.SubstituteTrustedEarly] = 39, [Mutation.FeedbackNotAwaited] = 123, [Mutation.RewindRunTwice] = 1585,
        [Mutation.RemovedWithoutPermission] = 64, [Mutation.SynchronousSetNotHeld] = 41, [Mutation.WalFilesTrusted] = 139,
        [Mutation.StaleStandCounted] = 902,
    };

    private static readonly int Seeds =
        int.TryParse(Environment.GetEnvironmentVariable("MUTATION_SEEDS"), NumberStyles.None, CultureInfo.InvariantCulture, out int seeds) ? seeds : 400;

    [Fact]
    public void Every_broken_rule_is_found()
    {
        string? only = Environment.GetEnvironmentVariable("MUTATION");
        (Mutation Rule, Plot Plot, string[] Invariants)[] rules = [.. Rules.Where(rule => only is null || only.Split(',').Contains(rule.Rule.ToString()))];
        var found = new ConcurrentDictionary<Mutation, SimResult?>();
        Parallel.ForEach(rules, rule => found[rule.Rule] = FirstViolation(rule));
        output.WriteLine($"{"broken rule",-30} {"seed",6}  found by");
        foreach ((Mutation rule, _, _) in rules)
            output.WriteLine(
                $"{rule,-30} {found[rule]?.Options.Seed.ToString(CultureInfo.InvariantCulture) ?? "-",6}  {Short(found[rule]?.Violation?.Message ?? $"nothing within {Seeds} seeds")}");
        if (only is not null)
            foreach ((Mutation rule, _, _) in rules) output.WriteLine(found[rule]?.Report ?? "");
        Assert.Empty(rules.Where(rule => found[rule.Rule] is null).Select(static rule => rule.Rule));
    }

    [Fact]
    public void Every_rule_has_a_row() => Assert.Equal(Enum.GetValues<Mutation>().Skip(1).Order(), Rules.Select(static rule => rule.Rule).Order());

    /// <summary>The first violation of an invariant that the rule protects. One of another is no proof of the rule, and the next seed is tried.</summary>
    private static SimResult? FirstViolation((Mutation Rule, Plot Plot, string[] Invariants) rule)
    {
        foreach (int seed in Enumerable.Range(1, Seeds).Prepend(LateSeeds.GetValueOrDefault(rule.Rule, 1)).Distinct())
        {
            SimResult result = World.Run(SimOptions.Of((ulong)seed, rule.Rule, rule.Plot) with { Told = rule.Invariants });
            if (result.Violation is { } violation && rule.Invariants.Contains(violation.Invariant)) return result;
        }
        return null;
    }

    private static string Short(string text) => text.Length > 150 ? text[..150] + "..." : text;
}
