namespace Patroni.Raft.Bench;

/// <summary>Repeated measurements of one time, as cells of a table. Without measurements, the cells are dashes.</summary>
internal sealed class Durations(IEnumerable<TimeSpan> times)
{
    private readonly double[] seconds = [.. times.Select(static time => time.TotalSeconds).Order()];

    public int Count => seconds.Length;

    /// <summary>Two cells.</summary>
    public string MedianAndMaximum => Count == 0 ? "- | -" : $"{Median:0.00} s | {seconds[^1]:0.00} s";

    public string Milliseconds => Median < 0.01 ? $"{1000 * Median:0.0} ms" : $"{1000 * Median:#,0} ms";

    private double Median => (seconds[(Count - 1) / 2] + seconds[Count / 2]) / 2;

    /// <summary>The ratio of the medians.</summary>
    public string Against(Durations other) => Count == 0 || other.Count == 0 ? "-" : $"{Median / other.Median:0.00}";
}
