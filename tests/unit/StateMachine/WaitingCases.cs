using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>Situations in which a node has just begun to wait. A name begins with the id of the rule.</summary>
internal static class WaitingCases
{
    private const long Now = 100_000;
    private const string Overdue = ProblemCodes.WaitOverdue;
    private static readonly NodeName A = new("a"), B = new("b");
    private static readonly ServerStopped Stopped = new();
    private static readonly ServerStarting Starting = new(Now);
    private static readonly ServerUnresponsive Hung = new(Now);
    private static readonly ServerRefusing Refusing = new(PostgresRole.Replica, "28P01", "wrong password", Now);
    private static readonly PrimaryServer Primary = new(new(1), new(1000), new(1), new(500), []);
    private static readonly StandbyServer Detached = new(new(1), new(1000), new(1000), null, false, []);
    private static readonly StandbyServer Streaming = Detached with { Upstream = A, IsStreaming = true };
    private static readonly PresentData Written = new(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, false, new(1000));

    /// <summary>With the limit for a ttl of 10 s and a loop_wait of 2 s, and the rule that follows.</summary>
    public static readonly Dictionary<string, (int Seconds, string Next, NodeView View)> Bounded = new()
    {
        ["data.unfinished"] =
            (2, "data.unfinished", Follower(Stopped).Failed(ActionKind.RemoveData).WithData(new UnfinishedData(UnfinishedWork.Clone))),
        ["demotion.stop-failed"] = (2, "demotion.stop", Leader(Primary, AskDemotion).Failed(ActionKind.Stop)),
        ["election.end-unknown"] = (10, "election.decline", Voter(Detached with { EndOfWal = default })),
        ["election.promotion-failed"] = (15, "election.stand", Declined(static view => view.Failed(ActionKind.Promote))),
        ["election.race-backoff"] =
            (5, "election.stand", Voter(Detached, Set("""{"primary_race_backoff":5}""")).WithWalArrivedAtMs(Now)),
        ["election.recovering"] = (10, "election.decline", Voter(Starting)),
        ["election.restore-failed"] = (2, "election.restore",
            Voter(Stopped, AllDecline).Failed(ActionKind.Clone).WithData(new NoData()).WithTraits(new() { RestoresWithoutLeader = true })),
        ["election.yield"] = (1, "election.recover",
            View(A, Stopped, [static cluster => cluster.Release(VacancyReason.Switchover, 900, "b")]).WithData(Written)),
        ["failsafe.promised"] = (10, "election.stand", Voter(Detached).WithPromise(new(A, new(1, 1), Now + 10_000))),
        ["follow.clone-failed"] = (2, "follow.clone", Follower(Stopped).Failed(ActionKind.Clone).WithData(new NoData())),
        ["follow.low-limits"] =
            (2, "follow.low-limits", Follower(Streaming with { LowLimits = "max_connections" }).Failed(ActionKind.Restart)),
        ["follow.refused after a promotion"] = (5, "follow.refused-restart", Follower(Refusing).WithFollowMark(null)),
        ["follow.repoint-failed"] = (2, "follow.repoint", Follower(Detached).Failed(ActionKind.Follow)),
        ["follow.start-failed"] = (2, "follow.start", Follower(Stopped).Failed(ActionKind.StartStandby)),
        ["follow.starting"] = (60, "follow.start-overdue", Follower(Starting)),
        ["follow.starting and hung"] = (10, "follow.unresponsive", Follower(Hung)),
        ["follow.starting in a standby cluster"] = (60, "follow.start-overdue", Follower(Starting, Demote, ReportStandby)),
        ["init.failed"] = (2, "init.claim", Founder().Failed(ActionKind.Initialize)),
        ["init.superseded"] = (2, "init.superseded",
            Follower(Stopped).Failed(ActionKind.RemoveData).WithData(Written with { SystemIdentifier = 1, IsUnused = true })),
        ["leader.apply-first"] =
            (60, "leader.promote", Winner(Detached with { EndOfWal = new(1UL << 32) }, Alone).WithReplayedAtMs(Now)),
        ["leader.await-standbys"] = (5, "leader.restart-in-place", Leader(Stopped).WithUnheardStandbys((B, Now))),
        ["leader.catch-up"] = (3, "leader.catch-up",
            TestCluster.Holding(View(B, Streaming with { Upstream = new("c") }, [Strict, ElectBehind])).Did(ActionKind.Follow)),
        ["leader.refused as a winner"] = (10, "leader.start-timeout", Winner(Refusing with { Role = PostgresRole.Primary })),
        ["leader.refused as a winner in a standby cluster"] = (10, "leader.start-timeout", StandbyWinner(Refusing)),
        ["leader.starting"] = (300, "leader.start-timeout", Leader(Starting)),
        ["leader.starting and hung"] = (10, "leader.unresponsive", Leader(Hung)),
        ["leader.starting as a winner"] = (300, "leader.start-timeout", Winner(Starting)),
        ["leader.starting and hung as a winner"] = (10, "leader.hung", Winner(Hung)),
        ["leader.starting and hung as a winner in a standby cluster"] = (10, "leader.start-timeout", StandbyWinner(Hung)),
        ["leader.sync-names after a failure"] = (10, "leader.start-timeout",
            Winner(Detached, Strict).WithSync(SyncMemory.Empty with { Failure = "failed", EndedMs = Now })),
        ["pause.await-bounded"] =
            (10, "shutdown.unheard", Leader(Stopped, Pause, static cluster => cluster.Renew(1000, unbounded: true)).Ending()),
        ["pledge.detach-failed"] = (2, "election.detach", View(B, Streaming, [Fast, Pledge]).Failed(ActionKind.Follow)),
        ["rejoin.rewind-failed"] =
            (2, "rejoin.rewind", Follower(Stopped, static cluster => cluster.Streams("c"))
                .Failed(ActionKind.Rewind).WithData(new UnfinishedData(UnfinishedWork.Rewind))),
        ["switchover.catch-up"] = (10, "switchover.no-candidate", Leader(Primary, AskSwitchover, WriteMuch).WithCandidateLag((1, Now))),
        ["switchover.catch-up after the stop"] = (2, "leader.restart-in-place", Leader(Stopped, AskSwitchover, WriteMuch).Did(ActionKind.Stop)),
        ["switchover.clients-return"] = (30, "switchover.prepare", Leader(Primary, AskSwitchover).HoldingClients()),
        ["switchover.stay-down"] = (30, "follow.start", Follower(Stopped).HoldingClients()),
        ["sync.leave"] =
            (7, "shutdown.standby", Follower(Streaming, Quorum).Ending().WithSync(SyncMemory.Empty with { LeavingSinceMs = Now })),
    };

    /// <summary>With the code of the problem.</summary>
    public static readonly Dictionary<string, (string Code, NodeView View)> Reported = new()
    {
        ["action.look-again"] = (Overdue, Follower(Stopped).WithIsOutdated(true)),
        ["election.answer-first"] = (Overdue, Asked()),
        ["follow.replay-first"] = (Overdue, Follower(Detached with { EndOfWal = new(5000), AppliesLate = true }, Elect,
            static cluster => cluster.Promote(2, 1, 1000)).WithReadableWal(1, 5000)),
        ["election.look-again"] = (Overdue, Voter(Detached).WithSeenBeforeVacancy(true)),
        ["election.stood"] = (Overdue, Voter(Detached, static cluster => cluster.Accept(cluster.Stand("b", 1000)))),
        ["follow.former-generation"] = (Overdue, Follower(Detached).In(static state => state with { Generation = state.Generation + 1 })),
        ["follow.not-streaming"] = (ProblemCodes.NotStreaming, Follower(Streaming with { IsStreaming = false })),
        ["follow.refused"] = (ProblemCodes.RefusesAgent, Follower(Refusing)),
        ["follow.wait"] = (Overdue, Follower(Detached, Elect)),
        ["init.adopt-other"] = (Overdue, Founder(static cluster => cluster.Touch("b"))),
        ["init.directory"] = (Overdue, Adopter().WithDirectoryProblem("another host may use it")),
        ["init.mark"] = (Overdue, Adopter()),
        ["init.register"] = (Overdue, Founder().WithState(ClusterState.Empty with { FeatureLevel = FeatureLevels.OldestActiveLevel })),
        ["init.unprotected"] = (Overdue, Adopter().WithWatchdogProblem("no device")),
        ["leader.refused"] = (ProblemCodes.RefusesAgent, Leader(Refusing with { Role = PostgresRole.Primary })),
        ["leader.start-overdue"] = (Overdue, Leader(new ServerStarting(Now - 400_000), Alone)),
        ["leader.sync-names"] = (Overdue, Winner(Detached, Strict).WithSync(SyncMemory.Empty with { Ordered = new(SyncNames.Blocked) })),
        ["leader.unread-data"] = (Overdue, Leader(Primary).WithData(new UnusableData("pg_controldata is missing"))),
        ["lease.first-renewal"] = (Overdue, Winner(Stopped).WithLease(null)),
        ["pause.await-unbounded"] = (Overdue, Leader(Primary, Pause).Ending()),
        ["pledge.removal"] = (Overdue, Follower(Detached, Fast)),
        ["standby.history"] = (Overdue, StandbyWinner(Detached with { Timeline = new(2) })),
        ["standby.not-streaming"] = (ProblemCodes.RemoteSilent, StandbyLeader(Detached with { Upstream = RemotePrimary.Name })),
    };

    public static NodeView StandbyLeader(ServerView server, params Action<TestCluster>[] steps) =>
        TestCluster.Holding(View(A, server, [Demote, ReportStandby, .. steps]));

    private static NodeView View(NodeName self, ServerView server, Action<TestCluster>[] steps)
    {
        TestCluster cluster = TestCluster.LedWith("""{"ttl":10,"loop_wait":2,"retry_timeout":3}""", "a", "b", "c").Upgraded();
        cluster.Accept(new ReportCheckpointed(cluster.Lease.Epoch, A, new(500)));
        foreach (Action<TestCluster> step in steps) step(cluster);
        return TestCluster.Marked(cluster.View(self, server)).WithNowMs(Now).WithVacancyAtMs(Now);
    }

    private static NodeView Follower(ServerView server, params Action<TestCluster>[] steps) => View(B, server, steps);

    private static NodeView Voter(ServerView server, params Action<TestCluster>[] steps) =>
        View(B, server, [static cluster => cluster.Expire(), .. steps]);

    private static NodeView Leader(ServerView server, params Action<TestCluster>[] steps) =>
        TestCluster.Holding(View(A, server, steps)).WithData(Written);

    private static NodeView Winner(ServerView server, params Action<TestCluster>[] steps) =>
        TestCluster.Holding(View(A, server, [Elect, .. steps]));

    /// <summary>
    /// The primary was lost just after it had asked this member for the WAL that was confirmed in its name.
    /// </summary>
    private static NodeView Asked()
    {
        var check = new ConnectionCheck(1, TestCluster.Data("b"), ConnectionVerdict.Unchecked,
            new(new(1), new(1000)))
        { IsOpen = true };
        NodeView view = View(B, Detached,
        [
            static cluster => cluster.Accept(cluster.Sync(0, "b")),
            cluster => cluster.Accept(new RecordConnection(cluster.Lease.Epoch, B, check)),
            static cluster => cluster.Expire(),
        ]);
        return view.WithData((PresentData)view.Data with { WalEnd = check.Confirmed });
    }

    private static NodeView StandbyWinner(ServerView server) => TestCluster.Holding(View(A, server, [Demote]));

    private static NodeView Founder(Action<TestCluster>? step = null)
    {
        var cluster = TestCluster.Registered("a", "b");
        step?.Invoke(cluster);
        return cluster.View(A, Stopped, new NoData());
    }

    private static NodeView Adopter() =>
        Founder(static cluster => cluster.Accept(new ClaimInitialization(A, 0, true, 2, 30_000))).WithServer(Primary).WithData(Written);

    private static NodeView Declined(Func<NodeView, NodeView> change) => change(Voter(Detached,
        cluster => cluster.Accept(cluster.Decline("b", NodeDecisions.Decide(change(Voter(Detached))).Reason))));

    private static NodeView Failed(this NodeView view, ActionKind kind) =>
        view.WithLastAction(new(kind, false, "failed", Now, ActionContexts.ContextOf(view.State)));

    private static NodeView Did(this NodeView view, ActionKind kind) =>
        view.WithLastAction(new(kind, true, "", Now, ActionContexts.ContextOf(view.State)));

    private static NodeView Ending(this NodeView view) => view.WithShutdownRequested(true).WithShutdownAtMs(Now);

    private static NodeView In(this NodeView view, Func<ClusterState, ClusterState> change) => view.WithState(change(view.State));

    private static NodeView HoldingClients(this NodeView view) => view
        .WithState(view.State with { HeldClients = new(2, 1, view.Self, new(1, 1), ["pooler"], []) })
        .WithTraits(new() { Poolers = ["pooler"], ResumeTimeoutMs = 30_000 })
        .WithClientWatch(new(2, Now, null));

    private static Action<TestCluster> Set(string json) => cluster => cluster.Accept(new PatchConfig(json, 0));

    private static void Pause(TestCluster cluster) => Set("""{"pause":true}""")(cluster);

    private static void Strict(TestCluster cluster) => Set("""{"synchronous_mode":true,"synchronous_mode_strict":true}""")(cluster);

    private static void ElectBehind(TestCluster cluster) => CatchUpTests.Elect(cluster, static stand => stand);

    private static void AskDemotion(TestCluster cluster) => Set("""{"standby_cluster":{"host":"far"}}""")(cluster);

    private static void Alone(TestCluster cluster) => Array.ForEach(["b", "c"], cluster.Silence);

    private static void ReportStandby(TestCluster cluster) => cluster.Accept(new ReportStandbyLeader(cluster.Lease.Epoch, A, new(1), []));

    private static void AllDecline(TestCluster cluster) => Array.ForEach(["a", "b", "c"], name => cluster.Accept(cluster.Decline(name)));

    private static void Pledge(TestCluster cluster) => Array.ForEach(["b", "c"], name =>
        cluster.Accept(new PledgeDetached(cluster.Lease.Epoch, new(name), TestCluster.Data(name), cluster.Lease.LastSignIndex, false)));

    private static void Fast(TestCluster cluster)
    {
        Quorum(cluster);
        Set("""{"synchronous_fast_failover":true}""")(cluster);
    }

    private static void Quorum(TestCluster cluster)
    {
        Set("""{"synchronous_mode":"quorum","synchronous_mode_strict":true}""")(cluster);
        cluster.Accept(cluster.Sync(1, "b", "c"));
    }

    private static void Elect(TestCluster cluster)
    {
        cluster.Expire();
        Array.ForEach(["a", "b", "c"], name => cluster.Accept(cluster.Stand(name, name == "a" ? 1000u : 900)));
        cluster.Renew(1000);
    }

    private static void Demote(TestCluster cluster)
    {
        AskDemotion(cluster);
        cluster.Accept(new FollowRemote(cluster.Lease.Epoch, A, cluster.State.Following!.RequestIndex, new(1), new(1000)));
        cluster.Renew(1000);
    }

    private static void WriteMuch(TestCluster cluster) => cluster.Renew(16 << 20);

    private static void AskSwitchover(TestCluster cluster)
    {
        cluster.Accept(new TouchMember(B, cluster.State.Members[B].Report with { ReplicationState = ReplicationState.Streaming }));
        cluster.Accept(new RequestHandover(HandoverKind.Switchover, A, B, null, null));
    }
}
