using System.Diagnostics;
using Xunit;

namespace Patroni.Raft.ChaosTests;

public sealed class SiteDelayTests
{
    [Fact]
    public async Task Answer_from_the_other_site_needs_a_round_trip()
    {
        using var network = new NodeNetwork(2);
        using var delay = new SiteDelay(network, [1], [2]) { RoundTrip = TimeSpan.FromSeconds(0.8) };
        var watch = Stopwatch.StartNew();
        Printed printed = await Shell.RunAsync("nsenter", network.Inside(1, "bash", "-c", $"exec 3<>/dev/tcp/{network.Address(2)}/5432"));
        Assert.Contains("Connection refused", printed.Error, StringComparison.Ordinal);
        Assert.True(watch.Elapsed >= delay.RoundTrip, $"the answer came after {watch.Elapsed}");
    }
}
