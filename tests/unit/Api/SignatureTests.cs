using System.Net;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>Whoever reads the traffic of a node's API on the way learns nothing with which the Raft group could be changed.</summary>
public sealed class SignatureTests
{
    private const string Remove = "/raft/members/node2";
    private static readonly ApiOptions WithSecret = ApiFixture.Options with { HasClusterSecret = true };

    [Fact]
    public async Task A_signed_request_that_was_read_on_the_way_removes_no_voter_a_second_time()
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: WithSecret);
        (string Name, string Value) header = await api.SignAsync("DELETE", Remove);
        Assert.Equal(200, (await api.SendAsync("DELETE", Remove, null, header)).Status);
        Assert.Equal((401, "not authenticated"), await api.SendAsync("DELETE", Remove, null, header));
        Assert.Equal(["remove node2"], api.Node.Operations);
    }

    [Fact]
    public async Task A_signature_is_good_for_its_own_request_only()
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: WithSecret);
        (string Name, string Value) header = await api.SignAsync("POST", "/raft/members", """{"address":"h:1"}""");
        foreach ((string method, string path, string? body) in ((string, string, string?)[])
            [("POST", "/raft/members", """{"address":"h:2"}"""), ("POST", "/raft/members?x", """{"address":"h:1"}"""),
                ("POST", "/raft/transfer", """{"address":"h:1"}"""), ("DELETE", Remove, null)])
            Assert.Equal((401, "not authenticated"), await api.SendAsync(method, path, body, header));
        Assert.Empty(api.Node.Operations);
        // The attempts have not used it up: nobody else can take a node's word out of its mouth.
        Assert.Equal(200, (await api.SendAsync("POST", "/raft/members", """{"address":"h:1"}""", header)).Status);
    }

    [Fact]
    public async Task Another_secret_and_the_nonce_of_another_node_prove_nothing()
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: WithSecret), other = await ApiFixture.StartAsync(options: WithSecret);
        NodeKey wrong = NodeKey.Of(RaftSecurity.Password("the secret of the nodes", "another cluster"))!;
        Assert.Equal((401, "not authenticated"), await api.SendAsync("DELETE", Remove, null, await api.SignAsync("DELETE", Remove, null, wrong)));
        Assert.Equal((401, "not authenticated"), await api.SendAsync("DELETE", Remove, null, await other.SignAsync("DELETE", Remove)));
        Assert.Empty(api.Node.Operations);
    }

    [Fact]
    public async Task The_client_signs_by_itself_and_one_request_brings_the_nonce_of_the_next()
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: WithSecret);
        var counting = new CountingHandler();
        using var client = new HttpClient(new NodeSigning(static _ => InMemoryNode.SharedKey, counting)) { BaseAddress = api.Client.BaseAddress };
        for (int i = 1; i <= 3; i++)
        {
            using HttpResponseMessage answer = await client.PostAsync("/raft/members", new StringContent($$"""{"address":"h:{{i}}"}"""));
            Assert.Equal(HttpStatusCode.OK, answer.StatusCode);
        }
        // One more for the first nonce; a node that was restarted knows none of the old ones, which costs one more again.
        Assert.Equal(4, counting.Sent);
        Assert.Equal(["add h:1", "add h:2", "add h:3"], api.Node.Operations);
    }

    [Fact]
    public async Task A_client_with_a_wrong_secret_asks_twice_and_gives_up()
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: WithSecret);
        NodeKey wrong = NodeKey.Of(RaftSecurity.Password("the secret of the nodes", "another cluster"))!;
        var counting = new CountingHandler();
        using var client = new HttpClient(new NodeSigning(_ => wrong, counting)) { BaseAddress = api.Client.BaseAddress };
        for (int asked = 1; asked <= 2; asked++)
        {
            using HttpResponseMessage answer = await client.DeleteAsync(Remove);
            Assert.Equal(HttpStatusCode.Unauthorized, answer.StatusCode);
            Assert.Equal(2 * asked, counting.Sent);
        }
        Assert.Empty(api.Node.Operations);
    }

    [Fact]
    public async Task A_body_that_is_too_big_to_be_checked_is_refused_as_ever()
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: WithSecret);
        string big = new('x', 1024 * 1024 + 1);
        (int status, string text) = await api.SendAsync("POST", "/raft/members", big, await api.SignAsync("POST", "/raft/members", big));
        Assert.Equal((400, "The request body is bigger than 1048576 bytes."), (status, text));
    }

    [Theory]
    [InlineData("10.0.0.9", false, 401)]
    [InlineData("10.0.0.9", true, 200)]
    [InlineData("127.0.0.1", false, 200)]
    public async Task A_password_does_not_open_the_Raft_group_where_it_could_be_read_on_the_way(string from, bool https, int expected)
    {
        var options = WithSecret with { Authentication = new("admin", "secret") };
        var access = new AccessControl(new ApiContext(RecordedCluster.Node(), options));
        var context = new DefaultHttpContext();
        context.Connection.RemoteIpAddress = IPAddress.Parse(from);
        context.Request.IsHttps = https;
        context.Request.Headers.Authorization = "Basic " + Convert.ToBase64String("admin:secret"u8);
        context.Response.Body = new MemoryStream();
        await access.ForRaft(static request =>
        {
            request.Response.StatusCode = 200;
            return Task.CompletedTask;
        })(context);
        Assert.Equal(expected, context.Response.StatusCode);
    }

    [Fact]
    public void A_nonce_counts_once_and_for_a_minute_of_its_own_clock_and_the_memory_of_used_ones_is_bounded()
    {
        var clock = new HandClock();
        var book = new NonceBook(clock, capacity: 10);
        string nonce = book.Issue(), late = book.Issue();
        clock.Milliseconds += 59_000;
        Assert.True(book.IsFresh(nonce));
        Assert.True(book.TryUse(nonce));
        Assert.False(book.TryUse(nonce));
        clock.Milliseconds += 1_001;
        Assert.False(book.IsFresh(late));
        Assert.False(book.TryUse(late));
        // Used late, it is remembered beyond its end.
        Assert.False(book.TryUse(nonce));

        string[] many = [.. Enumerable.Range(0, 30).Select(_ => book.Issue())];
        Assert.Equal(9, many.Count(book.TryUse));
        Assert.All(many[..9], used => Assert.False(book.TryUse(used)));
        clock.Milliseconds += 60_001;
        Assert.All(many, old => Assert.False(book.TryUse(old)));
        Assert.True(book.TryUse(book.Issue()));
    }

    [Fact]
    public void Nobody_but_the_process_itself_makes_a_nonce()
    {
        var clock = new HandClock();
        var book = new NonceBook(clock);
        string nonce = book.Issue();
        for (int i = 0; i < nonce.Length; i++)
        {
            char other = nonce[i] == 'A' ? 'B' : 'A';
            Assert.False(book.TryUse($"{nonce[..i]}{other}{nonce[(i + 1)..]}"));
        }
        foreach (string wrong in (string[])["", "=", nonce[1..], nonce + "A", nonce + "=", nonce + " ", new('A', nonce.Length), new NonceBook(clock).Issue()])
            Assert.False(book.TryUse(wrong));
        Assert.True(book.TryUse(nonce));
    }

    private sealed class HandClock : TimeProvider
    {
        public long Milliseconds { get; set; } = 1_000_000;

        public override long TimestampFrequency => 1000;

        public override long GetTimestamp() => Milliseconds;
    }

    [Fact]
    public async Task Another_request_to_the_same_node_does_not_take_the_nonce_of_one_that_was_asked_to_sign()
    {
        using var node = new StrictNode();
        using var client = new HttpClient(new NodeSigning(static _ => InMemoryNode.SharedKey, node));
        Task<HttpResponseMessage>? other = null;
        node.Asked = () =>
        {
            node.Asked = static () => { };
            other = client.GetAsync("http://node/slow");
        };
        using HttpResponseMessage first = await client.GetAsync("http://node/first");
        Assert.Equal(HttpStatusCode.OK, first.StatusCode);
        node.Slow.SetResult();
        using HttpResponseMessage second = await other!;
        Assert.Equal(HttpStatusCode.OK, second.StatusCode);
    }

    /// <summary>Wants signatures.</summary>
    private sealed class StrictNode : HttpMessageHandler
    {
        /// <summary>Called when a sender has taken note that it must sign.</summary>
        public Action Asked { get; set; } = static () => { };

        /// <summary>Ends the wait of signed requests for /slow.</summary>
        public TaskCompletionSource Slow { get; } = new();

        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellation)
        {
            bool isSigned = request.Headers.Contains(NodeKey.SignatureHeader);
            if (isSigned && request.RequestUri!.AbsolutePath == "/slow") await Slow.Task;
            var answer = new HttpResponseMessage(isSigned ? HttpStatusCode.OK : HttpStatusCode.Unauthorized);
            if (!isSigned) answer.Content = new Noted(() => Asked());
            answer.Headers.Add(NodeKey.NonceHeader, "n");
            return answer;
        }
    }

    private sealed class Noted(Action done) : ByteArrayContent([])
    {
        protected override void Dispose(bool disposing)
        {
            base.Dispose(disposing);
            done();
        }
    }

    private sealed class CountingHandler() : DelegatingHandler(new SocketsHttpHandler { UseProxy = false })
    {
        public int Sent { get; private set; }

        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellation)
        {
            Sent++;
            return base.SendAsync(request, cancellation);
        }
    }
}
