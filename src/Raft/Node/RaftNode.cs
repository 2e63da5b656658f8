using System.Collections.Immutable;
using System.Net;
using System.Runtime.CompilerServices;
using DotNext.Net.Cluster;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Raft.Identity;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.Raft.Storage;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// One node of the replicated log: the library's consensus, our durable log, our transport. Forwarding of proposals and reads to the
/// leader runs over the Raft port too, so that no node needs to know another's HTTP address.
/// </summary>
public sealed partial class RaftNode : IAsyncDisposable
{
    /// <summary>The released name of its logger, which <c>log.loggers</c> and log filters match.</summary>
    private const string LoggerName = "Patroni.Raft.Raft.RaftNode";

    private readonly RaftOptions options;
    private readonly ILogger logger;
    private readonly NodeDirectory directory;
    private readonly PeerTls? tls;
    private readonly PeerContacts contacts = new();
    private readonly PeerDialer dialer;
    private readonly PeerRequestClient client;
    private readonly ProposalWaiters waiters = new();
    private readonly LatencyWindow commitLatency = new();
    private readonly CancellationTokenSource stopping = new();
    private readonly CommitNews news;
    private readonly TaskCompletionSource stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly MetaFile meta;
    private volatile StrongBox<GroupIdentity>? invitedTo;
    private PeerListener? listener;
    private LogStore? store;
    private Applier? applier;
    private ConsensusRun? cluster;
    private Task monitoring = Task.CompletedTask;
    private int disposed;
    private int nameConfirmed;

    private RaftNode(RaftOptions options, NodeDirectory directory, NodeMeta meta, PeerTls? tls, ILogger logger)
    {
        this.options = options;
        this.directory = directory;
        this.meta = new(directory.Files, meta);
        this.tls = tls;
        this.logger = logger;
        transport = Wanted;
        wantsVote = options.WantsVote;
        dialer = new PeerDialer(options.SelfEndPoint, tls, () => HandshakeIdentity, contacts, Wanted.BeginsWithHttp) { Refused = NoteGeneration };
        client = new PeerRequestClient(dialer);
        news = new CommitNews(options.ElectionTimeoutUpper, stopping.Token);
        NodeKey = NodeKey.Of(options.Security);
        RequestKey = options.Security is RaftSecurity.CertificateFiles ? new CertificateKey(tls!) : NodeKey;
        Passwords = options.Security is RaftSecurity.SharedPassword shared
            ? new RaftPasswordManager(this, shared, tls!, with => new PeerDialer(SelfEndPoint, with, () => HandshakeIdentity, new(), Wanted.BeginsWithHttp))
            : null;
    }

    /// <summary>The group's id, chosen by its first leader; empty before.</summary>
    public Guid ClusterId => meta.Identity.ClusterId;

    /// <summary>1 for a new group, raised by force-new-cluster; 0 before the group exists.</summary>
    public long Generation => meta.Identity.Generation;

    /// <summary>
    /// A new voter belongs to the generation that invited it. Until it has applied the Raft log, it would otherwise accept a node that
    /// force-new-cluster left behind, and could give that node a quorum. A node that was left behind passes the news on to its old group.
    /// </summary>
    private GroupIdentity HandshakeIdentity => NewerGeneration > 0 ? meta.Identity with { Generation = NewerGeneration }
        : invitedTo is { Value: var group } && group.Generation > Generation ? group : meta.Identity;

    /// <summary>This node's address in the group.</summary>
    public EndPoint SelfEndPoint => options.SelfEndPoint;

    /// <summary>Signs node-to-node HTTP; null unless the group is protected by a password.</summary>
    public NodeKey? NodeKey { get; }

    /// <summary>Signs requests with the password or the certificate of the Raft port; null if the port is not protected.</summary>
    public RequestKey? RequestKey { get; }

    /// <summary>Changes the passwords of the running node; null unless the group is protected by a password.</summary>
    public RaftPasswordManager? Passwords { get; }

    /// <summary>For the REST API, when it has the address of this node's Raft port; else null.</summary>
    public SharedPort? SharedPort => listener?.Shared;

    /// <summary>Whether this node leads and has committed an entry of its term.</summary>
    public bool IsLeader => leadership.IsLeader && cluster is { IsLeading: true };

    /// <summary>The leader that this node knows, itself included.</summary>
    public EndPoint? LeaderEndPoint => disposed == 0 ? cluster?.Leader ?? feedLeader : null;

    /// <summary>Raft term.</summary>
    public long Term => store!.Term.Term;

    /// <summary>Last index known to be committed.</summary>
    public long CommitIndex => store!.CommitIndex;

    /// <summary>Last index applied to the state machine.</summary>
    public long AppliedIndex => applier!.AppliedIndex;

    /// <summary>The voters, sorted by address.</summary>
    public ImmutableArray<EndPoint> Members
        => [.. Voters.Members.OrderBy(RaftAddress.Format, StringComparer.Ordinal)];

    /// <summary>Whether this node votes: false while it waits to be added, and after it was removed.</summary>
    public bool IsMember => !IsRemoved && !wantsFeed && Voters.Members.Contains(SelfEndPoint);

    /// <summary>Whether this directory belonged to a registered member at some time; one that is none any more was removed.</summary>
    public bool WasRegistered => directory.HasName;

    /// <summary>The others removed this node; it must be stopped, or emptied and joined again.</summary>
    public bool IsRemoved { get; private set; }

    /// <summary>
    /// Completes when the node was disposed; faults with <see cref="RaftStoppedException"/> when it stopped itself: a write or fsync failed, or
    /// an entry could not be applied. The process should end then.
    /// </summary>
    public Task Stopped => stopped.Task;

    /// <summary>
    /// Completes when the consensus runs; faults with <see cref="RaftStartException"/> when this node may not take part, and then <see cref="Stopped"/> does
    /// too.
    /// </summary>
    public Task Begun { get; private set; } = Task.CompletedTask;

    /// <summary>Raised when the leader, or this node's leadership, changes. Handlers must be quick.</summary>
    public event Action<LeadershipChange>? LeadershipChanged;

    /// <summary>Raised after entries were applied, with the applied index; on the applier's thread. Handlers must be quick.</summary>
    public event Action<long>? Applied;

    /// <summary>
    /// Starts a node: opens its directory and port, forms the group with the initial members if there is none yet (waits for all
    /// of them), and begins to serve. It does not wait for a leader.
    /// </summary>
    /// <exception cref="RaftStartException">A refusal; nothing was changed.</exception>
    public static async Task<RaftNode> StartAsync(
        RaftOptions options, IReplicatedStateMachine stateMachine, ILoggerFactory loggerFactory, CancellationToken cancellation)
    {
        var node = await OpenAsync(options, stateMachine, loggerFactory, cancellation);
        try
        {
            await node.Begun.WaitAsync(cancellation);
            return node;
        }
        catch
        {
            await node.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// The same, but it returns as soon as the log is open. Others that do not answer are waited for beside (<see cref="Begun"/>): whoever has a PostgreSQL to
    /// watch cannot wait.
    /// </summary>
    /// <exception cref="RaftStartException">A refusal; nothing was changed.</exception>
    public static async Task<RaftNode> OpenAsync(
        RaftOptions options, IReplicatedStateMachine stateMachine, ILoggerFactory loggerFactory, CancellationToken cancellation)
    {
        options = RaftOptionsValidator.Validate(options);
        var tls = PeerTls.Create(options.Security);
        var disk = options.Disk ?? new PhysicalLogDirectory(options.DataDirectory, options.MakeRoom);
        var directory = NodeDirectory.Open(options.DataDirectory, disk);
        RaftNode? node = null;
        try
        {
            var meta = directory.ReadMeta(options.SelfEndPoint);
            meta ??= new NodeMeta(Guid.NewGuid(), options.SelfEndPoint, false, default, []);
            if (options.Metadata.TryGetValue("name", out var name))
            {
                directory.CheckName(name);
            }

            node = new RaftNode(options, directory, meta, tls, loggerFactory.CreateLogger(LoggerName));
            await node.OpenAsync(stateMachine, loggerFactory, cancellation);
            return node;
        }
        catch (Exception e)
        {
            await (node?.DisposeAsync() ?? Release(directory, tls));
            if (Refusal(e, options) is { } refusal)
            {
                throw refusal;
            }

            throw;
        }
    }

    private static RaftStartException? Refusal(Exception error, RaftOptions options) => error switch
    {
        RaftStartException known => known,
        LogDamagedException => new RaftStartException(RaftStartFailure.LogDamaged, error.Message, error),
        IOException or UnauthorizedAccessException => new RaftStartException(
            RaftStartFailure.DirectoryUnusable, $"The Raft directory {options.DataDirectory} (raft.data_dir) cannot be used: {ErrorText.Of(error)}", error),
        _ => null,
    };

    /// <summary>Notes in the Raft directory, once, under which name the application has registered this node: it refuses to start under another one.</summary>
    public void ConfirmName(string name)
    {
        if (Interlocked.Exchange(ref nameConfirmed, 1) == 0)
        {
            // The caller's loop must not wait for a disk.
            _ = Task.Run(() => NoteName(name));
        }
    }

    /// <summary>Figures of this moment.</summary>
    public RaftStatus GetStatus()
    {
        var leader = LeaderEndPoint;
        var (mean, max) = commitLatency.Read();
        var (total, count) = store!.Fsyncs;
        return new RaftStatus(
            ClusterId, Generation, IsLeader, leader, Term, store.LastIndex, CommitIndex, AppliedIndex, store.SnapshotIndex, store.FileLength,
            leadershipChanges, mean, max, count == 0 ? TimeSpan.Zero : total / count,
            [.. Members.Select(member => new RaftMember(member, member.Equals(SelfEndPoint), member.Equals(leader), contacts.SinceHeard(member)))])
        { IsNonVoter = IsNonVoter };
    }

    /// <summary>Stops serving; the others elect a new leader if this one led (<see cref="ResignAsync"/> first is kinder).</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref disposed, 1) != 0)
        {
            return;
        }

        await stopping.CancelAsync();
        await Begun.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await monitoring.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await StopConsensusAsync();
        if (listener is not null)
        {
            await listener.DisposeAsync();
        }

        await client.DisposeAsync();
        if (applier is not null)
        {
            await applier.DisposeAsync();
        }

        if (store is not null)
        {
            await store.DisposeAsync();
        }

        await Release(directory, tls);
        stopped.TrySetResult();
    }

    private static ValueTask Release(NodeDirectory directory, PeerTls? tls)
    {
        tls?.Dispose();
        directory.Dispose();
        return ValueTask.CompletedTask;
    }

    private async Task OpenAsync(IReplicatedStateMachine stateMachine, ILoggerFactory loggerFactory, CancellationToken cancellation)
    {
        // The directory's identity is durable before anybody hears of it.
        meta.Write();
        newerGeneration = GenerationMark.Load(directory.Files, meta.Identity);
        listener = PeerListener.Start(options.BindEndPoint, tls, () => HandshakeIdentity, contacts, new Requests(this), logger, options.SharesApiPort);
        await EnsureLogAsync(cancellation);
        var self = ClusterMemberId.FromEndPoint(SelfEndPoint);
        store = LogStore.Open(directory.Files, new LogStoreOptions(options.RetainedBytes), self);
        if (store.CutBytes > 0)
        {
            LogTornTail(logger, store.CutBytes, directory.Files.Path, store.LastIndex);
        }

        applier = new Applier(
            store, stateMachine, waiters, meta.Accept, new ApplierOptions(options.SnapshotAfterBytes, options.SnapshotAfterEntries));
        applier.Applied += index =>
        {
            Applied?.Invoke(index);
            WakeUnlessSettled();
        };
        OpenFeed();
        _ = WatchAsync(store.Stopped);
        _ = WatchAsync(applier.Stopped);
        applier.Start();
        if (Voters.Members is { Count: 1 } only && only.Contains(SelfEndPoint))
        {
            // The library makes the only member leader without an election; the term is opened here, as an election would.
            await store.OpenTermAsync();
        }

        var fetcher = new SnapshotFetcher(client, options.ElectionTimeoutLower / 2, stopping.Token);
        var repeater = new AppendRepeater(store, self, AskFollowerAsync, StallLimit);
        var batches = new BatchSizeTracker(options.BatchBytesLimit, options.ElectionTimeoutLower / 3);
        var setup = new ConsensusSetup(
            options,
            store,
            alias => new DurableLog(store, applier, fetcher, SelfEndPoint, directory.IdlePath, batches, alias, repeater),
            listener,
            dialer,
            new QuietLoggerFactory(loggerFactory));
        createConsensus = chosen => chosen.Create(setup with { Plan = plan });
        RestrictDirectory();
        Begun = Task.Run(BeginAsync, CancellationToken.None);
    }

    private async Task BeginAsync()
    {
        try
        {
            if (NewerGeneration > 0)
            {
                NoteSuperseded();
                return;
            }

            await PeerTrust.RequireAsync([.. Members.Where(member => !member.Equals(SelfEndPoint))], options.Security, client, stopping.Token);
            if (!wantsFeed)
            {
                await ChooseTransportAsync(stopping.Token);
                await StartConsensusAsync(stopping.Token);
            }

            monitoring = Task.Run(TakePartAsync, CancellationToken.None);
        }
        catch (Exception e) when (!stopping.IsCancellationRequested)
        {
            var told = Refusal(e, options) ?? e;
            stopped.TrySetException(new RaftStoppedException(told.Message, told));
            _ = stopped.Task.Exception;
            throw told;
        }
    }

    private void NoteName(string name)
    {
        try
        {
            directory.NoteName(name);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogNameNotNoted(logger, directory.Files.Path, ErrorText.Of(e));
        }
    }

    private void RestrictDirectory()
    {
        try
        {
            directory.Restrict();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogReadable(logger, directory.Files.Path, ErrorText.Of(e));
        }
    }

    /// <summary>Creates the log of a new node: after the formation with all initial members, or empty to be added later.</summary>
    private async Task EnsureLogAsync(CancellationToken cancellation)
    {
        if (!meta.HasLog && !LogRecovery.HasFiles(directory.Files))
        {
            var configuration = GroupConfiguration.Empty;
            if (!options.Join)
            {
                RaftOptionsValidator.RequireSelfAmongInitial(options);
                var formation = new Formation(SelfEndPoint, options.InitialMembers, meta.Incarnation, Wanted, options.Security, client, logger);
                var forming = formation.WaitAsync(cancellation);
                options.Forming?.Invoke(new(forming, () => formation.Reason, SharedPort));
                ImmutableArray<Guid> formed = await forming;
                meta.Update(known => known with { Formation = formed });
                configuration = new GroupConfiguration(options.InitialMembers);
            }

            LogStore.Create(directory.Files, configuration);
        }

        if (!meta.HasLog)
        {
            meta.Update(static known => known with { HasLog = true });
        }
    }

    private async Task WatchAsync(Task part)
    {
        try
        {
            await part;
        }
        catch (RaftStoppedException e)
        {
            LogStopped(logger, ErrorText.Of(e));
            stopped.TrySetException(e);
            _ = stopped.Task.Exception;
            await StopConsensusAsync();
        }
    }

    [LoggerMessage(Level = LogLevel.Warning,
        Message = "Removed an incomplete record of {Bytes} bytes from the end of the Raft log in {Path}. This is "
            + "expected after a crash during a write. The last index is now {Index}")]
    private static partial void LogTornTail(ILogger logger, long bytes, string path, long index);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot record the node's name in {Path}: {Reason}")]
    private static partial void LogNameNotNoted(ILogger logger, string path, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot restrict the permissions of the Raft directory {Path}: {Reason}")]
    private static partial void LogReadable(ILogger logger, string path, string reason);

    [LoggerMessage(Level = LogLevel.Critical, Message = "Raft has stopped on this node: {Reason}. Fix the cause and restart the agent")]
    private static partial void LogStopped(ILogger logger, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Raft did not shut down cleanly: {Reason}")]
    private static partial void LogStopFailed(ILogger logger, string reason);
}
