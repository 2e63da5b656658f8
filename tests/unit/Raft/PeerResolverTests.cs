using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Raft.Transport;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

/// <summary>Name servers that are silent or fail do not keep a node from its peers.</summary>
public sealed class PeerResolverTests
{
    private static readonly IPAddress[] First = [IPAddress.Parse("192.0.2.1")], Second = [IPAddress.Parse("192.0.2.2")];
    private volatile TaskCompletionSource<IPAddress[]> answer = new();

    [Fact]
    public async Task Last_good_address_is_used_while_lookups_hang_or_fail_and_a_late_answer_replaces_it()
    {
        var resolver = new PeerResolver(_ => answer.Task);
        answer.SetResult(First);
        Assert.Equal((First, false), await resolver.ResolveAsync("peer", default));

        var failed = new TaskCompletionSource<IPAddress[]>();
        failed.SetException(new SocketException((int)SocketError.TryAgain));
        answer = failed;
        Assert.Equal((First, true), await resolver.ResolveAsync("peer", default));

        answer = new();
        Assert.Equal((First, true), await resolver.ResolveAsync("peer", default));

        answer.SetResult(Second);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        while ((await resolver.ResolveAsync("peer", default)).Addresses != Second) limit.Token.ThrowIfCancellationRequested();
    }

    [Fact]
    public async Task First_lookup_outlives_the_attempt_that_began_it()
    {
        int lookups = 0;
        var resolver = new PeerResolver(_ =>
        {
            Interlocked.Increment(ref lookups);
            return answer.Task;
        });
        resolver.Prepare("peer");
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => resolver.ResolveAsync("peer", new CancellationToken(canceled: true)));
        var next = resolver.ResolveAsync("peer", default);
        answer.SetResult(First);
        Assert.Equal(First, (await next).Addresses);
        Assert.Equal(1, lookups);
    }
}
