using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Which standbys may prolong the write pause of a major upgrade. The primary is a, and the reserve is d.</summary>
public sealed class UpgradePauseTests
{
    private const string Copy = "copy-manifest";
    private static readonly NodeName A = new("a");
    private readonly TestCluster cluster = TestCluster.LedWith("""{"ttl":30,"loop_wait":1}""", "a", "b", "c", "d");
    private OperationProgress? progress;
    private int copied;

    private bool IsCopying => cluster.State.Operation?.Step.Name == Copy;

    private string Proven => string.Join(' ', cluster.State.Upgrade!.Proven.Select(static member => member.Node));

    [Theory]
    [InlineData("b c", "d", "d", "b c d")]
    [InlineData("d", "b", "b", "b d")]
    [InlineData("d", "c", "c", "c d")]
    public void The_reserve_and_one_successor_prolong_the_pause_while_they_make_progress(
        string quick, string slow, string last, string proven)
    {
        ReachCopy();
        Finish(quick);
        Assert.Equal(600, Pass(600, copying: slow));
        Finish(last);
        Pass(3);
        Assert.Equal(proven, Proven);
    }

    [Fact]
    public void A_further_standby_is_cloned_although_it_makes_progress()
    {
        ReachCopy();
        Finish("b d");
        Assert.InRange(Pass(600, copying: "c"), 1, 3);
        Assert.Equal("b d", Proven);
    }

    [Fact]
    public void A_further_standby_that_is_just_as_slow_is_not_cloned()
    {
        ReachCopy();
        Pass(100, copying: "b c d");
        Finish("b d");
        Pass(1, copying: "c");
        Finish("c");
        Pass(1);
        Assert.Equal("b c d", Proven);
    }

    [Fact]
    public void A_standby_that_can_confirm_commits_is_needed_beside_a_quicker_one_that_cannot()
    {
        cluster.Accept(new PatchConfig("""{"synchronous_mode":"quorum"}""", 0));
        cluster.Accept(new TouchMember(new("b"), cluster.State.Members[new("b")].Report with { TagsJson = """{"nosync":true}""" }));
        ReachCopy();
        Finish("b d");
        Assert.Equal(60, Pass(60, copying: "c"));
        Finish("c");
        Pass(1);
        Assert.Equal("b c d", Proven);
    }

    [Fact]
    public void A_copy_that_begins_again_and_again_is_no_progress()
    {
        ReachCopy();
        Finish("b c");
        Assert.InRange(Pass(600, copying: "d", restartsAfter: 5), 16, 18);
        AssertRolledBack();
    }

    [Theory]
    [InlineData("b c", "d", "")]
    [InlineData("d", "b c", "")]
    [InlineData("b c", "d", ""","timeout":3600""")]
    public void A_needed_standby_that_stands_still_rolls_the_upgrade_back(string quick, string stuck, string parameters)
    {
        ReachCopy(parameters);
        Finish(quick);
        Pass(60, copying: stuck);
        Assert.InRange(Pass(600), 11, 13);
        AssertRolledBack();
    }

    [Fact]
    public void A_timeout_limits_the_step_despite_progress()
    {
        ReachCopy(""","timeout":45""");
        Finish("b c");
        Assert.InRange(Pass(600, copying: "d"), 45, 46);
        AssertRolledBack();
    }

    [Fact]
    public void Commits_wait_for_a_standby_that_has_not_reported_its_shutdown_yet()
    {
        ReachCopy();
        Finish("b c d");
        Pass(1);
        var absence = new AbsenceTracker(0) { IsAfterStart = true };
        Assert.True(absence.IsReturning(cluster.State, cluster.State.Members[new("b")], nowMs: 5_000));
    }

    [Fact]
    public void An_upgrade_is_refused_beside_an_agent_that_cannot_read_the_manifest()
    {
        ReportHealth();
        var input = new PlanInput(cluster.State with { FeatureLevel = FeatureLevels.OldestActiveLevel }, cluster.NowMs);
        OperationPlan plan = OperationRules.Start(UpgradeParameters.Kind, """{"to":17}""", input).Plan;
        Assert.Equal(OutcomeCode.NotReady, Assert.IsType<OperationPlan.Refused>(plan).Code);
    }

    private void AssertRolledBack()
    {
        Assert.Null(cluster.State.Upgrade);
        Assert.Equal(OperationStatus.Failed, cluster.State.Operations!.Value[^1].Status);
    }

    private void ReportHealth()
    {
        foreach (Member member in cluster.Upgraded().State.Members.Values)
        {
            cluster.Accept(new TouchMember(member.Name, member.Report with
            {
                Role = member.Name == A ? PostgresRole.Primary : PostgresRole.Replica,
                ReplicationState = member.Name == A ? ReplicationState.None : ReplicationState.Streaming,
                ServerVersion = 150_004,
            }));
        }
    }

    private void ReachCopy(string parameters = "")
    {
        ReportHealth();
        cluster.Accept(OperationRules.Start(UpgradeParameters.Kind, $$"""{"to":17,"reserve":"d"{{parameters}}}""",
            new(cluster.State, cluster.NowMs)).Command!);
        while (!IsCopying)
        {
            Finish(string.Join(' ', cluster.State.Operation!.Step.Tasks.Select(static task => task.Node)));
            cluster.Accept(OperationRules.Due(new(cluster.State, cluster.NowMs))!);
        }
    }

    private void Finish(string nodes)
    {
        foreach (Member member in nodes.Split(' ').Select(name => cluster.State.Members[new(name)]))
        {
            MemberTask task = cluster.State.Operation!.Step.TaskOf(member.Name)!;
            ulong system = TestCluster.SystemIdentifier + (task.Kind == TaskKind.RunUpgrade ? 1ul : 0);
            cluster.Accept(new ReportTask(new(member.Name, member.Report), task.Index, TaskState.Done, "")
            {
                Result = new(new(1000), system, member.Report.Incarnation),
            });
        }
    }

    /// <summary>Lets time pass until the copy ends, and returns the seconds.</summary>
    private int Pass(int seconds, string copying = "", int restartsAfter = int.MaxValue)
    {
        int passed = 0;
        for (; passed < seconds && IsCopying; passed++)
        {
            cluster.ClockMs += 1000;
            foreach (string name in copying.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            {
                MemberReport report = cluster.State.Members[new(name)].Report with { ActionProgress = $"{++copied % restartsAfter} MB" };
                cluster.Accept(new TouchMember(new(name), report));
            }
            progress = OperationProgress.Observe(progress, new(cluster.State, cluster.NowMs));
            if (OperationRules.Due(new(cluster.State, cluster.NowMs) { Progress = progress }) is { } move) cluster.Accept(move);
        }
        return passed;
    }
}
