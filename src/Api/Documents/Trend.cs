using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary>
/// Positions of the last 15 minutes, for whoever opens the console in the middle of trouble. They come from the replicated state, so that all nodes know
/// nearly the same and the curves go on when the console turns to another.
/// </summary>
internal sealed class Trend
{
    /// <summary>Time between two samples.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private const int Capacity = 15 * 60 / 5;

    private readonly Lock gate = new();
    private readonly Queue<TrendSample> samples = new(Capacity);

    /// <summary>Takes samples until it is stopped.</summary>
    public async Task RunAsync(Func<NodeSnapshot> snapshot, TimeProvider clock, CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(Interval);
        try
        {
            do
            {
                NodeSnapshot now = snapshot();
                Take(now.State, clock.GetUtcNow().ToUnixTimeMilliseconds(), IsolatedView.Applies(now));
            }
            while (await timer.WaitForNextTickAsync(cancellation));
        }
        catch (OperationCanceledException)
        {
            // The agent stops.
        }
    }

    /// <summary>Adds a sample. It is empty without a quorum or a reporting leader, because the recorded positions are old then.</summary>
    public void Take(ClusterState state, long unixMs, bool isIsolated = false)
    {
        bool isKnown = !isIsolated && StateReadings.LeaderReports(state);
        Lsn leader = isKnown ? StateReadings.LeaderLsn(state) : Lsn.Zero;
        var sample = new TrendSample(unixMs, leader.Value, state.Members.Values
            .Where(member => isKnown && member.Name != state.Leader
                && member.Presence == MemberPresence.Alive && member.Report.ReplayLsn.IsValid)
            .ToDictionary(static member => member.Name.Value, member => Lsn.Lag(member.Report.ReplayLsn, leader)));
        lock (gate)
        {
            if (samples.Count == Capacity) samples.Dequeue();
            samples.Enqueue(sample);
        }
    }

    /// <summary>The leader's position in the last sample up to a time in Unix milliseconds; 0/0 if it is unknown.</summary>
    public Lsn LeaderLsnAt(long unixMs)
    {
        lock (gate) return new(samples.LastOrDefault(sample => sample.UnixMs <= unixMs)?.Lsn ?? 0);
    }

    /// <summary>The samples that are newer than a time in Unix milliseconds.</summary>
    public TrendResponse Since(long unixMs)
    {
        lock (gate) return new((long)Interval.TotalMilliseconds, [.. samples.Where(sample => sample.UnixMs > unixMs)]);
    }
}
