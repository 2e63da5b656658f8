using System.Collections.Immutable;
using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;

namespace Patroni.Raft.Cli.Watching;

/// <summary>Looks at a cluster again and again, each time through whichever node answers.</summary>
/// <param name="cluster">The nodes; without patience for elections, which are just what is watched.</param>
internal sealed class ClusterWatcher(ClusterClient cluster)
{
    private const int EventsShown = 100;

    /// <summary>A node that hangs must not hold up what the others say.</summary>
    private static readonly TimeSpan VotersPatience = TimeSpan.FromMilliseconds(200);

    private ImmutableArray<SurveyedVoter> voters = [];
    private Task<SurveyedVoter[]>? survey;
    private ImmutableArray<LagSample> lags = [];
    private long lagsReadMs;
    private LeaseSight? lease;

    /// <summary>Reads everything once.</summary>
    /// <exception cref="CliException">No node can be reached, or its answers are none of this product.</exception>
    public async Task<ClusterSight> LookAsync(CancellationToken cancellation)
    {
        var view = await cluster.ReadAsync(cancellation);
        var answer = await ReadAsync("/state", cancellation);
        var state = ReplicatedState.Parse(answer.Body);
        var explained = (await ReadAsync("/explain?limit=0", cancellation)).As<ExplainResponse>() ?? new();
        lease = LeaseSight.Of(state.Lease, lease, Environment.TickCount64 - (explained.LeaseAgeMs ?? 0));
        var events = ReplicatedState.ParseEvents(
            (await ReadAsync(string.Create(CultureInfo.InvariantCulture, $"/events?limit={EventsShown}"), cancellation)).Body).Events;
        if (lags.IsEmpty || Environment.TickCount64 - lagsReadMs >= LagSample.IntervalSeconds * 1000)
        {
            // The trend is only an illustration, so its failure must not fail a monitoring check.
            var trend = await cluster.Api.GetAsync("/ui/trend", cancellation);
            lags = trend.As<TrendResponse>() is { } document ? LagSample.Read(document) : [];
            lagsReadMs = Environment.TickCount64;
        }

        await AskVotersAsync(GroupSurvey.MembersIn(answer.Require<StateResponse>()), cancellation);
        return new(view, state, explained, events, voters, lease, lags, cluster.Api.Nodes[0]);
    }

    private async Task AskVotersAsync(IEnumerable<SurveyedVoter> members, CancellationToken cancellation)
    {
        survey ??= GroupSurvey.AskAsync(cluster.Api, members, cancellation);
        await Task.WhenAny(survey, Task.Delay(VotersPatience, cancellation));
        if (survey.IsCompleted)
        {
            voters = [.. await survey];
            survey = null;
        }
    }

    private async Task<ApiAnswer> ReadAsync(string path, CancellationToken cancellation)
    {
        var answer = await cluster.Api.GetAsync(path, cancellation);
        return answer.IsSuccess ? answer : throw answer.Unexpected();
    }
}
