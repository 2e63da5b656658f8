using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.StateMachine.Sites;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Raft;

/// <summary>Probes the links between the voters, and gives the Raft leadership to a better placed voter (<see cref="RaftPlacement"/>).</summary>
internal sealed partial class LinkManager(RaftNode raft, ReplicatedCluster cluster, ILogger<LinkManager> log, CancellationToken ending)
{
    /// <summary>A voter that stays silent is usually down, so the probes become rarer. The first ones may only open the connections.</summary>
    private const long EagerMs = 10_000, EagerPauseMs = 500, PauseMs = 5_000;

    /// <summary>A move away from the primary's site is not urgent, and each attempt interrupts the Raft group.</summary>
    private const long SettleMs = 5_000, RetryMs = 60_000;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(250), TransferLimit = TimeSpan.FromSeconds(10);
    private readonly Lock gate = new();
    private Task<ImmutableArray<(string From, string To)>>? survey;
    private SilenceTracker silence = new(0);

    private bool CanProbe => cluster.Current.State.FeatureLevel >= FeatureLevels.CrossSiteLevel;

    /// <summary>The cut links, as Raft addresses. Concurrent callers share one round of probes.</summary>
    public Task<ImmutableArray<(string From, string To)>> FindCutLinksAsync()
    {
        lock (gate) return survey = survey is { IsCompleted: false } ? survey : SurveyAsync();
    }

    /// <summary>The Raft addresses of the other voters that do not answer this node now.</summary>
    public async Task<string[]> FindUnansweredAsync(CancellationToken cancellation) =>
        [.. raft.Members.Except([raft.SelfEndPoint]).Select(RaftAddress.Format).Except(await raft.ProbeAsync(cancellation))];

    /// <summary>Runs until the agent ends.</summary>
    public async Task RunAsync()
    {
        ImmutableArray<EndPoint> known = [];
        (long nextMs, long leaveMs) = (0, BootClock.NowMs + SettleMs);
        while (!ending.IsCancellationRequested)
        {
            ImmutableArray<EndPoint> silent = CanProbe ? raft.SilentVoters : [];
            if (silent.Except(known).Any()) (silence, nextMs) = (new(BootClock.NowMs), 0);
            known = silent;
            if (!silent.IsEmpty && BootClock.NowMs >= nextMs)
            {
                await ReviewAsync(silent).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                nextMs = BootClock.NowMs + (BootClock.NowMs - silence.SinceMs < EagerMs ? EagerPauseMs : PauseMs);
            }

            if (!CanProbe || !raft.IsLeader || !silent.IsEmpty || !IsBesidePrimary())
            {
                leaveMs = BootClock.NowMs + SettleMs;
            }
            else if (BootClock.NowMs >= leaveMs)
            {
                await ReviewAsync([]).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                leaveMs = BootClock.NowMs + RetryMs;
            }

            await Task.Delay(LookInterval, ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private bool IsBesidePrimary() =>
        RaftPlacement.ApartFromPrimary(cluster.Current.State) is { IsEmpty: false } apart && !apart.Contains(RaftAddress.Format(raft.SelfEndPoint));

    private async Task<ImmutableArray<(string From, string To)>> SurveyAsync()
    {
        ImmutableArray<(string From, string To)> cut = CanProbe ? RaftPlacement.CutLinks(await raft.ProbeFromAsync(raft.Members, ending)) : [];
        // One lost probe, or a voter that is just starting, is no cut link.
        return cut.IsEmpty ? cut : [.. cut.Intersect(RaftPlacement.CutLinks(await raft.ProbeFromAsync(raft.Members, ending)))];
    }

    /// <summary>The own probe comes last, so that a voter which has just started does not look like one behind a cut link.</summary>
    private async Task ReviewAsync(ImmutableArray<EndPoint> silent)
    {
        long beganMs = BootClock.NowMs;
        Dictionary<string, ImmutableHashSet<string>> reach = await raft.ProbeFromAsync(raft.Members.Except([raft.SelfEndPoint, .. silent]), ending);
        if (!silent.IsEmpty)
        {
            silence = silence.After(beganMs,
                silent.Any(voter => reach.Values.Any(reached => reached.Contains(RaftAddress.Format(voter)))));
            if (!silence.IsCutLink(BootClock.NowMs)) return;
        }
        string self = RaftAddress.Format(raft.SelfEndPoint);
        ImmutableHashSet<string> answered = await raft.ProbeAsync(ending);
        string[] lost = [.. raft.SilentVoters.Select(RaftAddress.Format).Except(answered)];
        reach[self] = [.. raft.Members.Select(RaftAddress.Format).Except([self, .. lost])];
        ClusterState state = cluster.Current.State;
        string? primary = state.Leader is { } leader ? state.Peers.GetValueOrDefault(leader)?.RaftAddress : null;
        if (RaftPlacement.BetterLeader(self, primary, reach, RaftPlacement.ApartFromPrimary(state)) is not { } better) return;
        if (lost.Length > 0) LogMoving(string.Join(", ", lost), better);
        else LogLeavingSite(better);
        await raft.TransferAsync(RaftAddress.Parse(better), TransferLimit, ending);
    }

    [LoggerMessage(Level = LogLevel.Warning,
        Message = "This node cannot reach the voters {Lost}, but {Better} reaches more of the group. Transferring the Raft leadership there. "
            + "Run 'patroni-raft raft status' to see the cut links")]
    private partial void LogMoving(string lost, string better);

    [LoggerMessage(Level = LogLevel.Information, Message = "Transferring the Raft leadership to {Better}, so that the loss of the primary's site needs no Raft election")]
    private partial void LogLeavingSite(string better);
}
