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

/// <summary>Probes the links between the voters, and gives the Raft leadership to a voter that reaches more of them.</summary>
internal sealed partial class LinkManager(RaftNode raft, ReplicatedCluster cluster, ILogger<LinkManager> log, CancellationToken ending)
{
    /// <summary>A voter that stays silent is usually down, so the probes become rarer. The first ones may only open the connections.</summary>
    private const long EagerMs = 10_000, EagerPauseMs = 500, PauseMs = 5_000;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(250), TransferLimit = TimeSpan.FromSeconds(10);
    private readonly Lock gate = new();
    private Task<ImmutableArray<(string From, string To)>>? survey;

    private bool CanProbe => cluster.Current.State.FeatureLevel >= FeatureLevels.CrossSiteLevel;

    /// <summary>The cut links, as Raft addresses. Concurrent callers share one round of probes.</summary>
    public Task<ImmutableArray<(string From, string To)>> FindCutLinksAsync()
    {
        lock (gate) return survey = survey is { IsCompleted: false } ? survey : SurveyAsync();
    }

    /// <summary>Runs until the agent ends.</summary>
    public async Task RunAsync()
    {
        ImmutableArray<EndPoint> known = [];
        (long silentSinceMs, long nextMs) = (0, 0);
        while (!ending.IsCancellationRequested)
        {
            ImmutableArray<EndPoint> silent = CanProbe ? raft.SilentVoters : [];
            if (silent.Except(known).Any()) (silentSinceMs, nextMs) = (BootClock.NowMs, 0);
            known = silent;
            if (!silent.IsEmpty && BootClock.NowMs >= nextMs)
            {
                await ReviewAsync(silent).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                nextMs = BootClock.NowMs + (BootClock.NowMs - silentSinceMs < EagerMs ? EagerPauseMs : PauseMs);
            }

            await Task.Delay(LookInterval, ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<ImmutableArray<(string From, string To)>> SurveyAsync()
    {
        ImmutableArray<(string From, string To)> cut = CanProbe ? RaftPlacement.CutLinks(await raft.ProbeFromAsync(raft.Members, ending)) : [];
        // One lost probe, or a voter that is just starting, is no cut link.
        return cut.IsEmpty ? cut : [.. cut.Intersect(RaftPlacement.CutLinks(await raft.ProbeFromAsync(raft.Members, ending)))];
    }

    /// <summary>The own probe comes last, so that a voter which has just started does not look like one behind a cut link.</summary>
    private async Task ReviewAsync(ImmutableArray<EndPoint> silent)
    {
        Dictionary<string, ImmutableHashSet<string>> reach = await raft.ProbeFromAsync(raft.Members.Except([raft.SelfEndPoint, .. silent]), ending);
        if (!silent.Any(voter => reach.Values.Any(reached => reached.Contains(RaftAddress.Format(voter))))) return;
        string self = RaftAddress.Format(raft.SelfEndPoint);
        ImmutableHashSet<string> answered = await raft.ProbeAsync(ending);
        string[] lost = [.. raft.SilentVoters.Select(RaftAddress.Format).Except(answered)];
        reach[self] = [.. raft.Members.Select(RaftAddress.Format).Except([self, .. lost])];
        ClusterState state = cluster.Current.State;
        string? primary = state.Leader is { } leader ? state.Peers.GetValueOrDefault(leader)?.RaftAddress : null;
        if (RaftPlacement.BetterLeader(self, primary, reach) is not { } better) return;
        LogMoving(string.Join(", ", lost), better);
        await raft.TransferAsync(RaftAddress.Parse(better), TransferLimit, ending);
    }

    [LoggerMessage(Level = LogLevel.Warning,
        Message = "This node cannot reach the voters {Lost}, but {Better} reaches more of the group. Transferring the Raft leadership there. "
            + "Run 'patroni-raft raft status' to see the cut links")]
    private partial void LogMoving(string lost, string better);
}
