using System.Net;
using DotNext.Net.Cluster.Consensus.Raft.Extensions;
using DotNext.Net.Cluster.Consensus.Raft.Http;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Patroni.Raft.Raft.Node;

namespace Patroni.Raft.Raft.Http;

/// <summary>The library's HTTP cluster, and a Kestrel that serves nothing but it and opens no port of its own.</summary>
/// <param name="services">Of the library.</param>
/// <param name="log">This node's.</param>
/// <param name="feed">The member list.</param>
/// <param name="bind">The address for which the server listens.</param>
/// <param name="connections">Where its connections come from.</param>
/// <param name="patience">How long the sender of a request waits for the answer.</param>
internal sealed class HttpRun(
    ServiceProvider services, DurableLog log, UriFeed feed, IPEndPoint bind, IConnectionListenerFactory connections, TimeSpan patience)
    : ConsensusRun(services.GetRequiredService<IStandbyModeSupport>(), log, feed.Plan.VotesOnly)
{
    /// <summary>A batch holds one entry at least, and a proposal may have 4 MiB.</summary>
    private const long RequestBytesLimit = 64 * 1024 * 1024;

    private static readonly TimeSpan LastRequests = TimeSpan.FromMilliseconds(500);
    private readonly IRaftHttpCluster cluster = services.GetRequiredService<IRaftHttpCluster>();
    private readonly KestrelServer server = CreateServer(services, bind, connections);

    public override Task<bool> AddMemberAsync(EndPoint address, CancellationToken cancellation) =>
        cluster.AddMemberAsync(MemberUri.Of(address).Uri, cancellation);

    public override Task<bool> RemoveMemberAsync(EndPoint address, CancellationToken cancellation) =>
        cluster.RemoveMemberAsync(MemberUri.Of(address).Uri, cancellation);

    public override EndPoint AddressOf(EndPoint member) => MemberUri.Address(((UriEndPoint)member).Uri);

    protected override async Task StartCoreAsync(CancellationToken cancellation)
    {
        await ((IHostedService)cluster).StartAsync(cancellation);
        var pipeline = new ApplicationBuilder(services).UseConsensusProtocolHandler().Build();
        await server.StartAsync(new Application(pipeline, services, patience), cancellation);
    }

    protected override async Task StopCoreAsync(CancellationToken cancellation)
    {
        using (var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation))
        {
            limit.CancelAfter(LastRequests);
            await server.StopAsync(limit.Token);
        }

        await ((IHostedService)cluster).StopAsync(cancellation);
    }

    protected override async ValueTask DisposeCoreAsync()
    {
        server.Dispose();
        await services.DisposeAsync();
        feed.Dispose();
    }

    private static KestrelServer CreateServer(IServiceProvider services, IPEndPoint bind, IConnectionListenerFactory connections)
    {
        var options = new KestrelServerOptions { ApplicationServices = services, AddServerHeader = false };
        options.Limits.MaxRequestBodySize = RequestBytesLimit;
        // Who sends here is a node of the group, and every request has an end: see Application.
        options.Limits.MinRequestBodyDataRate = null;
        options.Limits.MinResponseDataRate = null;
        options.Listen(bind, listen => listen.Protocols = HttpProtocols.Http1);
        return new KestrelServer(Options.Create(options), connections, services.GetRequiredService<ILoggerFactory>());
    }

    private sealed class Application(RequestDelegate pipeline, IServiceProvider services, TimeSpan patience) : IHttpApplication<HttpContext>
    {
        private readonly IServiceProvidersFeature provider = new ServiceProvidersFeature { RequestServices = services };

        public HttpContext CreateContext(IFeatureCollection contextFeatures)
        {
            contextFeatures.Set(provider);
            return new DefaultHttpContext(contextFeatures);
        }

        /// <summary>
        /// The library sets no limit here, and while it takes entries this node neither votes nor stands for election. It would wait for the rest of a request
        /// whose sender has lost its power; and while this node's disk hangs, every heartbeat would leave a connection behind.
        /// </summary>
        public async Task ProcessRequestAsync(HttpContext context)
        {
            using var limit = new CancellationTokenSource(patience);
            // Not by the context: it is for one thread, and what a timer's thread throws ends the agent.
            var lifetime = context.Features.Get<IHttpRequestLifetimeFeature>()!;
            using var end = limit.Token.UnsafeRegister(static request => ((IHttpRequestLifetimeFeature)request!).Abort(), lifetime);
            await AnswerAsync(context);
        }

        public void DisposeContext(HttpContext context, Exception? exception)
        {
        }

        /// <summary>The library flushes what it writes, and the server would send the end of the answer behind it: two packets instead of one.</summary>
        private async Task AnswerAsync(HttpContext context)
        {
            var connection = context.Response.Body;
            using var answer = new MemoryStream();
            context.Response.Body = answer;
            await pipeline(context);
            context.Response.Body = connection;
            if (answer.Length > 0)
            {
                context.Response.ContentLength = answer.Length;
                await connection.WriteAsync(answer.GetBuffer().AsMemory(0, (int)answer.Length), context.RequestAborted);
            }
        }
    }
}
