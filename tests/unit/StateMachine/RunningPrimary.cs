using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The core of the primary "a" beside its only standby "b", with the production timings and a virtual clock.</summary>
internal sealed class RunningPrimary
{
    public const ulong Proposer = 77;
    private const long TurnMs = 100;
    private static readonly NodeName A = new("a"), B = new("b");
    private readonly NodeCore core = new(A, Proposer, NodeMemory.Empty);
    private readonly List<Contact> contacts = [];
    private ExpiryTimers timers = ExpiryTimers.Empty;
    private ulong written = 1000, confirmed = 1000;
    private long nowMs = 50_000;

    public RunningPrimary(bool isProtected = true)
    {
        Cluster = TestCluster.LedWith("""{"ttl":9,"loop_wait":1,"synchronous_mode":"quorum"}""", "a", "b")
            .Upgraded().WithOwnConnections();
        Cluster.Accept(new ReportCheckpointed(Cluster.Lease.Epoch, A, new(900)));
        Report(static report => report with { ReplicationState = ReplicationState.Streaming });
        Cluster.Accept(isProtected ? Cluster.Sync(0, "b") : Cluster.Sync(0));
        Connection = isProtected ? Link.Confirms : Link.None;
        Run(1_000);
    }

    public enum Link { None, Silent, Confirms }

    public TestCluster Cluster { get; }
    public Link Connection { get; set; }
    public ContactKind Host { get; set; } = ContactKind.Accepted;
    public bool HasQuorum { get; set; } = true;
    public bool IsStarting { get; set; }
    public bool IsHung { get; set; }
    public ActionKind? Action { get; set; }
    public bool IsShuttingDown { get; set; }
    public string Rule { get; private set; } = "";

    /// <summary>Whether the core has ever proposed to commit without the standby.</summary>
    public bool HasDropped { get; private set; }

    public void Report(Func<MemberReport, MemberReport> change) =>
        Cluster.Accept(new TouchMember(B, change(Cluster.State.Members[B].Report)));

    public void Run(long forMs) => RunUntil(static () => false, forMs);

    /// <summary>Returns how many milliseconds have passed, or null at the limit.</summary>
    public long? RunUntil(Func<bool> isDone, long limitMs)
    {
        for (long passedMs = TurnMs; passedMs <= limitMs; passedMs += TurnMs)
        {
            Turn();
            if (isDone()) return passedMs;
        }
        return null;
    }

    private void Turn()
    {
        (nowMs, written) = (nowMs + TurnMs, written + 100);
        Cluster.ClockMs += TurnMs;
        if (Connection == Link.Confirms) confirmed = written;
        ConnectedStandby row = new("b", true, new(confirmed), new(confirmed), new(confirmed)) { SentLsn = new(written) };
        ServerView server = IsStarting
            ? new ServerStarting(nowMs)
            : new PrimaryServer(new(1), new(written), new(1), new(900), []) { Standbys = Connection == Link.None ? [] : [row] };
        var data = new PresentData(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, false, new(900));
        NodeView world = Cluster.View(A, server, data).WithNowMs(nowMs).WithIsManaged(true).WithMayBeWritable(true)
            .WithNames(new(Cluster.State.Sync.Standbys.IsEmpty ? "" : "\"b\"", true))
            .WithRunningAction(Action)
            .WithShutdownRequested(IsShuttingDown).WithContacts([.. contacts]).WithUnderWay(new HashSet<Command>());
        contacts.Clear();
        timers = timers.Observe(Cluster.State, nowMs);
        NodeObservation seen = world.Seen(TestCluster.PeerOf("a"), timers, nowMs);
        var probe = new PortProbe(Cluster.Lease.Epoch, IsHung ? PortAnswer.Silent : PortAnswer.Answered);
        NodeOutput output = core.Step(seen with { UnixNowMs = Cluster.NowMs, Postgres = seen.Postgres with { PortProbe = probe } });
        Rule = output.Decision!.Rule.Id;
        if (output.Effects.Any(static effect => effect is ReachHost)) contacts.Add(new(B, Host, nowMs, nowMs + 1));
        foreach (Proposal proposal in output.Proposals)
        {
            HasDropped |= proposal.Command is SetSyncState { Standbys.IsEmpty: true };
            if (HasQuorum && proposal.Command is RenewLeader) Cluster.Do(proposal.Id, proposal.Command);
        }
    }
}
