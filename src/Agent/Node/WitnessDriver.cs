using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Failsafe;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Agent.Rehearsals;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>The driver of the core on a voter without PostgreSQL: it looks at the log and its disk, and proposes.</summary>
internal sealed partial class WitnessDriver : IDriver
{
    private static readonly TimeSpan ProposalTimeout = TimeSpan.FromSeconds(3);
    private readonly Voter voter;
    private readonly ILogger log;
    private readonly NodeCore core;
    private readonly TaskCompletionSource<int> ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly RehearsalJob rehearsal;
    private readonly UnitRehearsal units = new();
    private long lastSeenUnixSeconds;
    private long groupSeenMs = BootClock.NowMs;
    private volatile NodeSnapshot snapshot;

    public WitnessDriver(Voter voter)
    {
        this.voter = voter;
        log = voter.Loggers.CreateLogger<WitnessAgent>();
        core = new(voter.Self, Proposer.NewNumber(), NodeMemory.Empty);
        rehearsal = new(voter.Jobs, "the rehearsal of the witness", ProblemCodes.AgentFiles,
            "check the mounts of the configuration file and the Raft directory", voter.Ending);
        Promises = new(voter.Self, voter.Cluster, voter.Configuration.Current.Raft.DataDirectory, static () => false);
        snapshot = MakeSnapshot();
    }

    public PromiseKeeper Promises { get; }

    /// <summary>The node as of the last turn.</summary>
    public NodeSnapshot Snapshot => snapshot;

    /// <summary>The exit code, when the witness is to end.</summary>
    public Task<int> Ended => ended.Task;

    /// <summary>A witness has nothing to stop or to give away first.</summary>
    public void End() => ended.TrySetResult(0);

    public void Interrupted() => core.Step(new Interrupted());

    public long? Turn()
    {
        long now = BootClock.NowMs;
        if (voter.Raft.LeaderEndPoint is not null) (lastSeenUnixSeconds, groupSeenMs) = (DateTimeOffset.UtcNow.ToUnixTimeSeconds(), now);
        voter.Certificates.Look();
        rehearsal.Start(async stop => [AgentRehearsal.Run(voter.Configuration), .. await units.RunAsync(null, stop)]);
        NodeOutput output = core.Step(Look(voter.Cluster.Current, now));
        if (output.Effects.Any(static effect => effect is EndAgent))
        {
            if (!ended.Task.IsCompleted) LogEnding(output.Decision!.Reason, output.Decision.Rule);
            ended.TrySetResult(1);
            return output.WakeAtMs;
        }
        foreach (Effect effect in output.Effects)
        {
            if (effect is ConfirmName) voter.Raft.ConfirmName(voter.Self.Value);
            if (effect is Proposal proposal) voter.Proposer.Post(proposal, ProposalTimeout, voter.Mailbox.Wake);
        }
        if (voter.Restart.Grant()) End();
        snapshot = MakeSnapshot();
        return output.WakeAtMs;
    }

    private NodeObservation Look(AppliedCluster applied, long now)
    {
        NodeConfiguration node = voter.Configuration.Current;
        return new()
        {
            Self = node.Name,
            Kind = PeerKind.Witness,
            NowMs = now,
            UnixNowMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(),
            State = applied.State,
            HasCaughtUp = applied.HasCaughtUp,
            Data = new NoData(),
            Server = new ServerStopped(),
            Traits = new(),
            Report = new() { Findings = Problems() },
            Raft = new()
            {
                Address = voter.Address,
                Own = new(node.Name, voter.Address, node.RestApi.Url, PeerKind.Witness) { Site = node.Site },
                Timers = applied.Clock,
                LeadsGroup = voter.Raft.IsLeader,
                IsOnlyVoter = voter.IsOnlyVoter,
                Disconnected = voter.DisconnectedNonVoters(applied.State),
                AgentLevels = voter.AgentLevels.Look(applied),
                DiskProbe = voter.RaftProbe.Latest,
                UnderWay = voter.Proposer.UnderWay,
            },
            Failsafe = new() { Promise = Promises.Current(applied.State, now) },
            Fencing = new() { IsArmed = false },
            Agent = new() { StartedMs = voter.StartedMs },
            Postgres = new() { LookedMs = now },
        };
    }

    private ProblemList Problems() => ProblemList.Of(
    [
        new(ProblemCodes.Certificate, voter.Certificates.Trouble), voter.Jobs.Problem,
        .. RehearsalRules.Problems(RehearsalObservation.Of(rehearsal.Results).Failures),
    ]);

    private NodeSnapshot MakeSnapshot() => new()
    {
        Self = voter.Self,
        Scope = voter.Configuration.Current.Scope,
        // Read before the state, which is then at least as new.
        IsReplaying = !voter.Cluster.Current.HasCaughtUp,
        State = voter.Cluster.Current.State,
        LeaseAtMs = voter.Cluster.Current.Clock.LeaseAtMs,
        Report = new()
        {
            ApiUrl = $"{voter.Configuration.Current.RestApi.Url}/patroni",
            AgentVersion = Voter.Version,
            Findings = Problems(),
        },
        CertificateTrouble = voter.Certificates.Trouble,
        LastTurnMs = BootClock.NowMs,
        DcsLastSeenUnixSeconds = lastSeenUnixSeconds,
        GroupSilentMs = BootClock.NowMs - groupSeenMs,
        Raft = RaftViews.Of(voter.Raft.GetStatus()),
        IsWitness = true,
        FailsafeIsActive = Promises.Current(voter.Cluster.Current.State, BootClock.NowMs) is not null,
        Promise = Promises.Current(voter.Cluster.Current.State, BootClock.NowMs),
        Log = voter.Backlog(),
    };

    [LoggerMessage(Level = LogLevel.Critical, Message = "The witness is exiting: {Reason} [{Rule}]")]
    private partial void LogEnding(string reason, string rule);
}
