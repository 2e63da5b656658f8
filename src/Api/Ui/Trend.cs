using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Ui;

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
    private readonly Queue<Sample> samples = new(Capacity);

    /// <summary>Takes samples until it is stopped.</summary>
    /// <param name="api">Whose state.</param>
    public async Task RunAsync(ApiContext api)
    {
        using var timer = new PeriodicTimer(Interval);
        try
        {
            do Take(api.View.State, api.Options.Clock.GetUtcNow().ToUnixTimeMilliseconds());
            while (await timer.WaitForNextTickAsync(api.Stopping));
        }
        catch (OperationCanceledException)
        {
            // The agent stops.
        }
    }

    /// <summary>Notes where everybody is.</summary>
    public void Take(ClusterState state, long unixMs)
    {
        Lsn leader = StateReadings.LeaderLsn(state);
        var sample = new Sample(unixMs, leader,
            [.. from member in state.Members.Values
                where member.Name != state.Leader && member.Presence == MemberPresence.Alive && member.Report.ReplayLsn.IsValid
                select (member.Name, Lsn.Lag(member.Report.ReplayLsn, leader))]);
        lock (gate)
        {
            if (samples.Count == Capacity) samples.Dequeue();
            samples.Enqueue(sample);
        }
    }

    /// <summary><c>{"every_ms": 5000, "samples": [{"unix_ms": ..., "lsn": ..., "lag": {"node2": 0}}]}</c>; lag is what is not replayed yet, in bytes.</summary>
    /// <param name="writer">Where to.</param>
    /// <param name="since">Unix milliseconds; older samples, and one of that time, are left out.</param>
    public void Write(PythonJsonWriter writer, long since)
    {
        Sample[] chosen;
        lock (gate) chosen = [.. samples.Where(sample => sample.UnixMs > since)];
        writer.BeginObject();
        writer.Key("every_ms").Number((long)Interval.TotalMilliseconds);
        writer.Key("samples").BeginArray();
        foreach (Sample sample in chosen)
        {
            writer.BeginObject();
            writer.Key("unix_ms").Number(sample.UnixMs);
            writer.Key("lsn").Number(sample.Leader.Value);
            writer.Key("lag").BeginObject();
            foreach ((NodeName node, long bytes) in sample.Lag) writer.Key(node.Value).Number(bytes);
            writer.EndObject();
            writer.EndObject();
        }
        writer.EndArray();
        writer.EndObject();
    }

    private sealed record Sample(long UnixMs, Lsn Leader, (NodeName Node, long Bytes)[] Lag);
}
