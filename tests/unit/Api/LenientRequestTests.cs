using System.Net;
using System.Net.Sockets;
using System.Text;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>A health check gets the same status as its well-formed version. Requests that change something stay strict.</summary>
public sealed class LenientRequestTests
{
    [Theory]
    [InlineData("OPTIONS OPTIONS{0} HTTP/1.0\r\n\r\n")]
    [InlineData("GET {0} HTTP/1.1\r\n\r\n")]
    [InlineData("GET {0} HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n")]
    [InlineData("GET {0} HTTP/1.1\r\nHost: db 1:\r\n\r\n")]
    [InlineData("GET {0} HTTP/1.1\r\nHost:\\ localhost\r\n\r\n")]
    [InlineData("HEAD  {0}\tHTTP/1.0 \n\n")]
    [InlineData("GET {0} HTTP/1.2\r\nno colon\r\n folded\r\nName : value\r\nX: \u00e9\r\n\r\n")]
    [InlineData("GET {0} HTTP/1.0\r\nContent-Length: none\r\n\r\n")]
    [InlineData("GET /{0} HTTP/1.0\r\n\r\n")]
    [InlineData("GET http://other:8008{0} HTTP/1.1\r\nHost: a\r\n\r\n")]
    [InlineData("GET {0}\r\n\r\n")]
    [InlineData("GET {0} HTTP/1.0\r\n\r\n")]
    [InlineData("GET {0} HTTP/1.0\r\n")]
    public async Task Malformed_check_is_answered_also_after_a_half_close(string form)
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        HashSet<int> statuses = [];
        foreach (string path in new[] { "/master", "/replica", "/health?tag_x=y", "/liveness" }.Take(form.Contains("OPTIONS{") ? 3 : 4))
        {
            using var client = new TcpClient();
            await client.ConnectAsync(IPAddress.Loopback, api.Host.Port);
            using var reader = new StreamReader(client.GetStream());
            await client.Client.SendAsync(Encoding.Latin1.GetBytes(form.Replace("{0}", path)));
            client.Client.Shutdown(SocketShutdown.Send);
            int status = (await api.SendAsync("GET", path)).Status;
            Assert.StartsWith($"HTTP/1.1 {status} ", await reader.ReadLineAsync());
            statuses.Add(status);
        }
        Assert.Equal([200, 503], statuses.Order());
    }

    [Theory]
    [InlineData("PATCH /config HTTP/1.1\r\nContent-Length: 10\r\n\r\n{\"ttl\":33}", 400)]
    [InlineData("PATCH config HTTP/1.0\r\nContent-Length: 10\r\n\r\n{\"ttl\":33}", 405)]
    [InlineData("GET /config HTTP/1.1\r\n\r\nPATCH /config HTTP/1.0\r\nContent-Length: 10\r\n\r\n{\"ttl\":33}", 200)]
    public async Task Malformed_request_changes_nothing(string request, int status)
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        string before = (await api.SendAsync("GET", "/config")).Text;
        Assert.StartsWith($"HTTP/1.1 {status} ", await api.SendRawAsync(request));
        Assert.Equal(before, (await api.SendAsync("GET", "/config")).Text);
    }
}
