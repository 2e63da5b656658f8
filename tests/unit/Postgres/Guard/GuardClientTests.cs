using System.Net.Sockets;
using Patroni.Raft.Guard.Client;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres.Guard;

public sealed class GuardClientTests
{
    /// <summary>Until it has given up no other guard is started, and so neither is PostgreSQL.</summary>
    [Fact]
    public async Task A_guard_that_ends_before_its_welcome_is_not_waited_for()
    {
        string path = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        using var ending = new Socket(AddressFamily.Unix, SocketType.Seqpacket, ProtocolType.Unspecified);
        ending.Bind(new UnixDomainSocketEndPoint(path));
        ending.Listen();
        Task<(GuardClient?, int?)> connecting = Task.Run(() => GuardClient.Connect(path, "1", TimeSpan.FromMinutes(10), static _ => { }, static _ => { }));
        (await ending.AcceptAsync()).Dispose();
        Assert.Equal((null, null), await connecting.WaitAsync(TimeSpan.FromMinutes(2)));
    }
}
