using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Api;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.Raft.Transport;
using Patroni.Raft.UnitTests.Api;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

/// <summary>Two nodes trust each other exactly if they have a Raft password in common. Each letter stands for a password.</summary>
public sealed class TwoPasswordTests
{
    private static readonly GroupIdentity Identity = new(Guid.NewGuid(), 1);
    private static readonly string[] Choices = ["a", "b", "ab", "ba", "cb", "ca"];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Raft_port_needs_a_common_password(bool beginsWithHttp)
    {
        IPEndPoint address = HandshakeGateTests.FreePort();
        using PeerTls server = PeerTls.Create(Of("c"))!;
        await using PeerListener listener = PeerListener.Start(address, server, () => Identity, new(), new HandshakeGateTests.Nobody(), NullLogger.Instance);
        foreach (string served in Choices)
        {
            server.Use(Of(served));
            foreach (string offered in Choices)
            {
                using PeerTls client = PeerTls.Create(Of(offered))!;
                var dialer = new PeerDialer(address, client, () => Identity, new(), beginsWithHttp);
                Exception? error = await Record.ExceptionAsync(async () =>
                    await (await dialer.DialAsync(address, ConnectionPurpose.Requests, CancellationToken.None)).Stream.DisposeAsync());
                Assert.True(served.Intersect(offered).Any() ? error is null : error is not null && PeerTrust.IsStranger(error), $"{served} {offered}: {error}");
            }
        }
    }

    [Fact]
    public async Task Signed_request_needs_a_common_password_and_is_carried_out_once()
    {
        ApiOptions options = ApiFixture.Options with { HasClusterSecret = true };
        await using ApiFixture api = await ApiFixture.StartAsync(options: options);
        (NodeKey server, NodeKey sender) = (NodeKey.Of(Of("c"))!, NodeKey.Of(Of("c"))!);
        api.Node.RequestKey = server;
        using var client = new HttpClient(new NodeSigning(_ => sender, new SocketsHttpHandler { UseProxy = false })) { BaseAddress = api.Client.BaseAddress };
        int accepted = 0;
        foreach ((string served, string offered) in Choices.SelectMany(_ => Choices, static (served, offered) => (served, offered)))
        {
            server.Use(Of(served));
            sender.Use(Of(offered));
            using HttpResponseMessage answer = await client.PostAsync("/raft/members", new StringContent("""{"address":"h:1"}"""));
            bool haveCommon = served.Intersect(offered).Any();
            Assert.Equal((served, offered, haveCommon ? 200 : 401), (served, offered, (int)answer.StatusCode));
            Assert.Equal(accepted += haveCommon ? 1 : 0, api.Node.Operations.Count);
        }
    }

    private static RaftSecurity.SharedPassword Of(string letters) =>
        new(new(letters[0], 20), "lab", letters.Length > 1 ? new string(letters[1], 20) : null);
}
