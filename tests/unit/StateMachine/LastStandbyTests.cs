using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using static Patroni.Raft.UnitTests.StateMachine.RunningPrimary;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>When a primary begins to commit without its last standby. The times are those of docs/failover.md.</summary>
public sealed class LastStandbyTests
{
    private readonly RunningPrimary primary = new();

    private long? DropsAfterMs() => primary.RunUntil(() => primary.HasDropped, 30_000);

    [Theory]
    [InlineData(false, ReplicationState.Streaming, ContactKind.Refused, 3_000)]
    [InlineData(false, ReplicationState.None, ContactKind.Accepted, 4_250)]
    [InlineData(true, ReplicationState.Streaming, ContactKind.Unreachable, 2_500)]
    [InlineData(true, ReplicationState.Streaming, ContactKind.Accepted, 9_000)]
    public void A_failed_standby_is_dropped_in_time(bool staysConnected, ReplicationState reported, ContactKind host, long dueMs)
    {
        primary.Report(report => report with { ReplicationState = reported });
        (primary.Connection, primary.Host) = (staysConnected ? Link.Silent : Link.None, host);
        Assert.InRange(DropsAfterMs()!.Value, dueMs, dueMs + 200);
    }

    [Fact]
    public void A_standby_that_reports_its_crash_is_dropped_at_once()
    {
        primary.Report(static report => report with { State = PostgresState.Crashed });
        primary.Connection = Link.None;
        Assert.Equal(100, DropsAfterMs());
    }

    [Theory]
    [InlineData(ProblemCodes.Diverged)]
    [InlineData(ProblemCodes.WalReset)]
    public void Commits_do_not_wait_for_a_standby_that_may_not_confirm_them(string code)
    {
        primary.Report(report => report with
        {
            State = PostgresState.Stopped,
            TagsJson = """{"nosync":true}""",
            Findings = ProblemList.Of(new MemberProblem(code, "changed by hand")),
        });
        primary.Connection = Link.Confirms;
        Assert.Equal(100, DropsAfterMs());
    }

    [Theory]
    [InlineData(4_000, 2_500)]
    [InlineData(6_500, 5_500)]
    public void A_primary_does_not_blame_the_standby_for_its_own_isolation(long cutMs, long retransmissionMs)
    {
        (primary.Connection, primary.Host, primary.HasQuorum) = (Link.Silent, ContactKind.Unreachable, false);
        primary.Run(cutMs);
        (primary.Host, primary.HasQuorum) = (ContactKind.Accepted, true);
        primary.Run(retransmissionMs);
        primary.Connection = Link.Confirms;
        Assert.Null(DropsAfterMs());
    }

    [Fact]
    public void A_lost_standby_that_led_the_Raft_group_is_dropped_after_the_Raft_election()
    {
        (primary.Connection, primary.Host, primary.HasQuorum) = (Link.Silent, ContactKind.Unreachable, false);
        primary.Run(3_000);
        primary.HasQuorum = true;
        Assert.InRange(DropsAfterMs()!.Value, 100, 1_500);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_leaving_standby_stays_for_three_seconds_or_until_the_primary_has_stopped(bool primaryStops)
    {
        primary.Report(static report => report with { MayNotConfirm = true });
        primary.Run(1_000);
        primary.IsShuttingDown = primaryStops;
        Assert.Equal(primaryStops ? null : 2_100, DropsAfterMs());
    }

    [Theory]
    [InlineData(PostgresState.Starting, ContactKind.Accepted, 15_000)]
    [InlineData(PostgresState.Stopped, ContactKind.Unreachable, 2_500)]
    [InlineData(PostgresState.Crashed, ContactKind.Accepted, 100)]
    public void After_its_start_the_primary_waits_for_a_returning_standby(PostgresState state, ContactKind host, long dueMs)
    {
        (primary.IsStarting, primary.Connection, primary.Host) = (true, Link.None, host);
        primary.Report(report => report with { State = state });
        primary.Run(500);
        primary.IsStarting = false;
        Assert.Equal(dueMs, DropsAfterMs());
    }

    [Theory]
    [InlineData(PostgresState.Restarting, ContactKind.Accepted, 15_000)]
    [InlineData(PostgresState.Running, ContactKind.Accepted, 15_000)]
    [InlineData(PostgresState.Restarting, ContactKind.Unreachable, 2_500)]
    [InlineData(PostgresState.StartFailed, ContactKind.Accepted, 600)]
    public void A_standby_is_awaited_after_its_restart_unless_it_has_failed(PostgresState next, ContactKind host, long dueMs)
    {
        (primary.Connection, primary.Host) = (Link.None, host);
        primary.Report(static report => report with { State = PostgresState.Restarting, ReplicationState = ReplicationState.None });
        primary.Run(500);
        primary.Report(report => report with { State = next });
        Assert.InRange(DropsAfterMs()!.Value + 500, dueMs, dueMs + 200);
    }

    /// <summary>A query that blocks the standby's replay also keeps the standby from connecting.</summary>
    [Theory]
    [InlineData(ActionKind.Restart, 15_000)]
    [InlineData(ActionKind.StartPrimary, 4_250)]
    public void A_running_standby_is_awaited_only_after_an_ordered_restart_of_the_primary(ActionKind start, long dueMs)
    {
        (primary.IsStarting, primary.Action, primary.Connection) = (true, start, Link.None);
        primary.Report(static report => report with { ReplicationState = ReplicationState.None });
        primary.Run(500);
        (primary.IsStarting, primary.Action) = (false, null);
        Assert.InRange(DropsAfterMs()!.Value, dueMs, dueMs + 200);
    }

    [Fact]
    public void A_silent_member_is_not_awaited_after_a_start()
    {
        (primary.IsStarting, primary.Connection) = (true, Link.None);
        primary.Report(static report => report with { State = PostgresState.Stopped });
        primary.Cluster.Silence("b");
        primary.Run(500);
        primary.IsStarting = false;
        Assert.Equal(100, DropsAfterMs());
    }
}
