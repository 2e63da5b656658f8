using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>
/// Every rule by which a node waits is a steady state, ends within a limit, or is reported within a limit.
/// The tests hold each situation of <see cref="WaitingCases"/> in place and advance only the clock.
/// </summary>
public sealed partial class WaitingRuleTests
{
    private const long DayMs = 86_400_000;

    /// <summary>The node is where the configuration or an operator wants it.</summary>
    private static readonly string[] Steady =
    [
        "leader.steady", "follow.steady", "follow.archive", "standby.steady", "witness.steady", "operator.fenced",
        "pause.no-demotion", "pause.no-election", "pause.no-promotion", "pause.no-start",
    ];

    /// <summary>Only a repair ends these safely. They are a member problem from the first turn on.</summary>
    private static readonly string[] NeedRepair =
    [
        "data.configuration", "data.restored", "data.taken", "data.unusable", "demotion.archive", "demotion.consumer", "follow.no-archive",
        "follow.start-overdue", "follow.unrecorded", "follow.unresponsive", "follow.wal-removed", "init.nofailover",
        "leader.unresponsive", "pause.diverged", "pause.low-limits", "pause.parallel-primary", "pause.writable-standby",
        "quorum.lost", "raft.superseded", "recovery.restore-hangs", "rejoin.diverged", "rejoin.no-source", "rejoin.turn",
        "rejoin.wait-checkpoint", "resume.holder-unreachable", "reverted.leave-set", "standby.cut-off", "standby.diverged",
        "standby.other-system", "standby.slot", "standby.unrecorded", "standby.wal-removed", "upgrade.reserve", "upgrade.switch-failed",
        "upgrade.archive", "disk.wait", "operator.cluster-stopped",
    ];

    /// <summary>The limit or the report lies outside of this node's decisions.</summary>
    private static readonly string[] Delegated =
    [
        // The executor limits each step: ProgressMonitorTests, and HungStepTests among the integration tests.
        "action.running",
        // The other node's claim expires, or its bootstrap fails.
        "init.wait",
        // The API reports quorum.lost.
        "raft.catching-up",
        // The reason is in the log of the election, where explain shows it.
        "election.declined",
        // The replica serves reads meanwhile, and the member that has the turn reports a restart that is stuck.
        "follow.copy-turn",
        // The operation's step has a deadline, and the job that is being cancelled has a limit.
        "upgrade.hold", "upgrade.switch",
        // PlannedStopTests and BacklogRulesTests check these limits.
        "stop.preparing", "stop.await-standbys", "shutdown.archive",
        // SuccessorWaitTests checks these limits.
        "shutdown.await-successor",
        // A reload that fails is a configuration problem.
        "recovery.resume-archive",
        // The member reports data.wal-lost for as long as it waits.
        "leader.lost-wal",
        // The request is withdrawn after 30 s.
        "shutdown.restart",
    ];

    public static TheoryData<string> Bounded => [.. WaitingCases.Bounded.Keys];

    public static TheoryData<string> Reported => [.. WaitingCases.Reported.Keys];

    [Fact]
    public void Every_waiting_rule_is_classified()
    {
        string source = string.Concat(Directory
            .GetFiles(Path.Combine(RepositoryFiles.Root, "src", "StateMachine"), "*.cs", SearchOption.AllDirectories)
            .Select(File.ReadAllText));
        string[] arguments = [.. Waits().Matches(source).Select(static match => match.Groups[1].Value)];
        // Only AwaitRecovery passes a rule on. Another such method would hide its rules from this test.
        Assert.Equal(["rule"], arguments.Where(static argument => !argument.StartsWith("NodeRule.", StringComparison.Ordinal)));

        HashSet<string> waiting = [.. NodeRule.All.Keys.Where(id =>
            arguments.Contains("NodeRule." + string.Concat(id.Split('.', '-')), StringComparer.OrdinalIgnoreCase))];
        HashSet<string> classified =
            [.. Steady, .. NeedRepair, .. Delegated, .. WaitingCases.Bounded.Keys.Concat(WaitingCases.Reported.Keys).Select(RuleOf)];
        Assert.Empty(waiting.Except(classified));
        Assert.Empty(classified.Except(waiting));
        Assert.All(NeedRepair, static id => Assert.Equal(RuleKind.Trouble, NodeRule.All[id].Kind));
    }

    [Theory]
    [MemberData(nameof(Bounded))]
    public void A_bounded_wait_ends_in_an_action_or_a_problem(string name)
    {
        (int seconds, string next, NodeView view) = WaitingCases.Bounded[name];
        AssertWaits(name, view);
        Decision later = NodeDecisions.Decide(After(view, seconds * 1000L + 1));
        Assert.Equal(next, later.Rule.Id);
        Assert.True(!later.Effects.IsEmpty || (next != RuleOf(name) && (later.IsTrouble || later.IsSteady)));
    }

    [Theory]
    [MemberData(nameof(Reported))]
    public void A_wait_that_the_node_cannot_end_is_reported_for_as_long_as_it_lasts(string name)
    {
        (string code, NodeView view) = WaitingCases.Reported[name];
        AssertWaits(name, view);
        var core = new NodeCore(view.Self, 77, NodeMemory.Empty);
        Assert.DoesNotContain(ProblemCodes.WaitOverdue, Turn(core, view));
        Assert.Contains(code, Turn(core, After(view, 30_001)));
        Assert.Contains(code, Turn(core, After(view, DayMs)));
        Assert.DoesNotContain(ProblemCodes.WaitOverdue, Turn(core, After(view, DayMs).WithRunningAction(ActionKind.Stop)));
    }

    [Fact]
    public void A_standby_leader_that_hangs_obeys_a_failover()
    {
        NodeView view = WaitingCases.StandbyLeader(new ServerUnresponsive(0), static cluster =>
            cluster.Accept(new RequestHandover(HandoverKind.Failover, null, new("b"), null, null)));
        Assert.IsType<Fence>(Assert.Single(NodeDecisions.Decide(view).Effects));
    }

    private static string RuleOf(string name) => name.Split(' ')[0];

    private static void AssertWaits(string name, NodeView view)
    {
        Decision decision = NodeDecisions.Decide(view);
        Assert.Equal(RuleOf(name), decision.Rule.Id);
        Assert.DoesNotContain(decision.Effects, static effect => effect is not LookAtRemote);
    }

    /// <summary>A lease is renewed meanwhile, so that its expiry does not pass for the limit of a wait.</summary>
    private static NodeView After(NodeView view, long ms) => view
        .WithNowMs(view.NowMs + ms)
        .WithLease(view.Lease is { } lease ? lease with { DeadlineMs = lease.DeadlineMs + ms } : null);

    /// <summary>The codes that the node reports after it has decided on a view.</summary>
    private static string[] Turn(NodeCore core, NodeView view)
    {
        var seen = view
            .Seen(TestCluster.PeerOf(view.Self.Value), ExpiryTimers.Empty.Observe(view.State, view.NowMs), view.NowMs);
        core.Decide(view);
        return [.. core.See(seen).Report.Problems.Items.Select(static problem => problem.Code)];
    }

    [GeneratedRegex(@"(?:Decision\.Wait\(|AwaitRecovery\(view, vacancy,)\s*([^,]+),")]
    private static partial Regex Waits();
}
