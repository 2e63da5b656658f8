using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Proxies;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>A changed file causes a reload of HAProxy, so the file must change exactly when a member's address does.</summary>
public sealed class HostAddressesTests : IDisposable
{
    private static readonly ProxyReply Cluster = new(new("p", 5000, 7000, 0, "p", [], []),
        [new("a", "a.example", 5432, "http://a.example:8008/patroni")], "", false, false, false, "postgres");

    private readonly string directory = Directory.CreateTempSubdirectory().FullName;

    private string ConfigurationFile => Path.Combine(directory, "main.cfg");

    public void Dispose() => Directory.Delete(directory, recursive: true);

    [Fact]
    public void Configuration_keeps_the_last_known_address()
    {
        Assert.True(Update());
        Assert.True(Update("10.0.0.1"));
        Assert.False(Update());
        Assert.False(Update("10.0.0.2", "10.0.0.1"));
        Assert.True(Update("fe80::1%1", "fd00::3"));
        Assert.False(Update());

        string[] servers = [.. File.ReadLines(ConfigurationFile).Where(static line => line.Contains("a.example:"))];
        Assert.Equal(3, servers.Length);
        Assert.All(servers, static line => Assert.Contains("init-addr libc,fd00::3", line));
    }

    /// <summary>Writes the configuration, and returns whether it has changed. Without answers, the lookup fails.</summary>
    private bool Update(params string[] answers)
    {
        var addresses = new HostAddresses(ConfigurationFile, _ =>
            answers.Length > 0 ? [.. answers.Select(IPAddress.Parse)] : throw new SocketException((int)SocketError.TryAgain));
        return new HaproxyFiles("main", directory, new(), Cluster, addresses).Render()[^1].Write();
    }
}
