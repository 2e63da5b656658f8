using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Tls;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Tls;

/// <summary>
/// Keeps the node's managed certificate valid. It runs beside the HA loop and needs no quorum. A database node signs its
/// own certificate. A witness, and a node that lacks the CA, asks the database nodes.
/// </summary>
public sealed partial class TlsManager(
    ConfigurationStore configuration, ReplicatedCluster cluster, BackgroundJobs jobs, ILogger<TlsManager> logger) : IDisposable
{
    private const long AskAgainMs = 10_000;
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(30), RetryPause = TimeSpan.FromSeconds(1), FetchLimit = TimeSpan.FromSeconds(5);

    private readonly TlsDirectory files = new(configuration.Current.Raft.DataDirectory);
    private readonly SemaphoreSlim gate = new(1), wake = new(0);
    private readonly CancellationTokenSource ending = new();
    private readonly Lock publishing = new();
    private readonly ServedCertificateMonitor served = new();
    private volatile Installed? installed;
    private volatile string[]? proxyNames;
    private volatile string failure = "";
    private string? certificateOfPostgres;
    private bool isJoining, mustFetch, lacksRequirement;
    private volatile bool isOwnElsewhere;
    private OwnCertificate chosen;

    /// <summary>Makes PostgreSQL read the certificate again. Returns false if PostgreSQL is not running.</summary>
    public Func<bool>? ReloadPostgres { get; set; }

    /// <summary>The cluster's state as this node has it. Null without managed TLS, and while the node has a temporary CA.</summary>
    public TlsState? State => installed?.State is { } own && !own.IsTemporary() ? own : null;

    /// <summary>Whether the node has a certificate.</summary>
    public bool IsOffered => installed is not null;

    /// <summary>Whether the node refuses logins and changes without TLS.</summary>
    public bool IsRequired => TlsRequirement.Holds(installed?.State, cluster.Current.State);

    /// <summary>The certificate for new connections to the REST API.</summary>
    public SslStreamCertificateContext? ServerContext => installed?.Context;

    /// <summary>When the node's certificate and the CA expire.</summary>
    public IEnumerable<(string Name, DateTimeOffset End)> Expiries =>
        installed is { } own ? [("node", served.OutdatedEnd ?? own.Facts.End), ("ca", own.Authority.End)] : [];

    /// <summary>The problem that needs the operator, or an empty text.</summary>
    public string Trouble => installed switch
    {
        null => IsRequired ? failure : "",
        { State: var own } when own.IsTemporary() =>
            $"the cluster's CA is missing in {files.Location}, and no other member has sent it. TLS is still required, but clients "
            + "cannot verify this node's temporary certificate. Start the other members. If none has the CA, run 'patroni-raft tls enable', "
            + "and give the new CA to the clients",
        { Authority.End: var end } when end - DateTimeOffset.UtcNow < RenewalRules.AuthorityNotice =>
            $"the cluster's CA is valid only until {TimeText.Utc(end)}; run 'patroni-raft tls rotate-ca'",
        _ => failure.Length > 0 ? failure : served.Trouble,
    };

    /// <summary>The value of <see cref="MemberReport.HasOwnCertificate"/>.</summary>
    public bool IsReplaced(PostgresSettings settings) => installed is not null && (IsConfigured(chosen) || ManagedTls.IsOverridden(settings));

    /// <summary>Renews an expired certificate before any server uses it, and starts the background work.</summary>
    /// <returns>Null, or why the node must not start. Without its files, it would accept unencrypted connections.</returns>
    public async Task<string?> StartAsync()
    {
        NodeConfiguration node = configuration.Current;
        mustFetch = isJoining = !node.Raft.Join.IsEmpty && HostChecks.IsFirstStart(node);
        if (File.Exists(files.StateFile))
        {
            TlsState? stored = files.Read();
            if (stored is not null && Installed.Of(stored, DurableFile.TryRead(files.CertificateFile)) is { } found) Use(found);
            if (stored?.Signer.Key is not null) await ReviewAsync(stored);
            if (installed is null)
                return $"The TLS files in {files.Location} are damaged or inaccessible. Correct their owner, or move that directory away, start the agent, and run 'patroni-raft tls enable'.";
        }

        configuration.Reloaded += Wake;
        cluster.Changed += ReadMembers;
        _ = jobs.KeepRunning("the renewal of the certificate", RunAsync, ending.Token);
        return null;
    }

    /// <summary>Gives a node that has just joined the cluster's present state, before the node clones.</summary>
    public Task JoinedAsync() => isJoining ? ReviewAsync(null, fetches: true) : Task.CompletedTask;

    /// <summary>Takes a state from the command line. Returns null, or why the state was not taken.</summary>
    public async Task<string?> TakeAsync(TlsState state)
    {
        await ReviewAsync(state);
        return State is { } own && own.WithoutKeys() == state.After(own).WithoutKeys() ? null
            : state.MayReplace(State) ? failure : "another 'tls' command has changed the cluster";
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        configuration.Reloaded -= Wake;
        cluster.Changed -= ReadMembers;
        ending.Cancel();
    }

    private void Wake(NodeConfiguration node) => wake.Release();

    private void ReadMembers()
    {
        if (cluster.Current is { IsCurrent: true, State: var state } && proxyNames?.SequenceEqual(ProxyRules.Names(state)) != true)
        {
            proxyNames = [.. ProxyRules.Names(state)];
            wake.Release();
        }

        bool lacked = lacksRequirement;
        lacksRequirement = TlsRequirement.IsMissingIn(installed?.State, cluster.Current.State);
        if (lacksRequirement && !lacked) wake.Release();

        if (OwnCertificateRules.IsUsedByOthers(cluster.Current.State, configuration.Current.Name) == isOwnElsewhere) return;
        isOwnElsewhere = !isOwnElsewhere;
        // A reload can hold the configuration, and the Raft log must not wait for it.
        _ = jobs.Run("the update of the TLS settings", Publish);
    }

    /// <summary>Runs apart from the renewals, because the data directory may hang.</summary>
    private async Task WatchFilesAsync()
    {
        while (true)
        {
            try
            {
                NodeConfiguration node = configuration.Current;
                PostgresSettings settings = AgentSettings.ForPostgres(node, DynamicConfiguration.Default);
                IEnumerable<DateTime> times = OwnCertificate.SourcesOf(settings).Select(File.GetLastWriteTimeUtc);
                DateTime[] before = [.. times];
                OwnCertificate read = OwnCertificate.Read(settings);
                lock (publishing) chosen = read;
                Publish();
                for (int i = 0; i < LongestPause / RetryPause && ReferenceEquals(node, configuration.Current) && times.SequenceEqual(before); i++)
                {
                    await served.LookAsync(installed!.Pem, () => ManagedSettings(read), ReloadPostgres, ending.Token);
                    await Task.Delay(RetryPause, ending.Token);
                }
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // The last result stays. The HA loop reports a failing disk.
                await Task.Delay(RetryPause, ending.Token);
            }
        }
    }

    /// <summary>A placeholder that returns with a clone must not make the other members and the proxies stop verifying.</summary>
    private bool IsConfigured(OwnCertificate own) =>
        (installed is { State.ReplacesPlaceholder: true } ? own.WithoutPlaceholder() : own).IsConfigured;

    /// <summary>The settings of PostgreSQL, or null if the operator has chosen its certificate.</summary>
    private PostgresSettings? ManagedSettings(OwnCertificate own) =>
        !IsConfigured(own) && AgentSettings.ForPostgres(configuration.Current, cluster.Current.State.Settings) is { HasManagedCertificate: true } settings
            ? settings
            : null;

    private async Task RunAsync()
    {
        long askedMs = BootClock.NowMs;
        for (TimeSpan retry = RetryPause; ;)
        {
            bool isLost = State is null && IsRequired;
            bool fetches = isLost || (BootClock.NowMs - askedMs > AskAgainMs && !configuration.Current.IsWitness
                && RenewalRules.MayBeOutdated(cluster.Current.State, configuration.Current.Name, installed?.State));
            if (fetches) askedMs = BootClock.NowMs;
            await ReviewAsync(null, fetches);
            if (installed is null && IsRequired) await ReviewAsync(TlsState.Temporary(CertificateIssuer.NewAuthority(DateTimeOffset.UtcNow)));
            bool isDone = !isLost && failure.Length == 0 && (configuration.Current.IsWitness || certificateOfPostgres == installed?.Pem);
            TimeSpan usual = installed is null ? LongestPause : Shorter(LongestPause, TlsSettings.OrderOf(configuration.Current).Lifetime / 12);
            await wake.WaitAsync(isDone ? usual : retry, ending.Token);
            retry = isDone ? RetryPause : Shorter(retry * 1.5, usual);
        }

        static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;
    }

    private async Task ReviewAsync(TlsState? offered, bool fetches = false)
    {
        await gate.WaitAsync(ending.Token);
        string before = failure;
        try
        {
            mustFetch |= fetches;
            if (offered is null && mustFetch) await FetchAsync();
            if ((offered?.MayReplace(State) == true ? offered : installed?.State) is { } state) await RenewAsync(state);
            failure = "";
        }
        catch (Exception error) when (!ending.IsCancellationRequested)
        {
            // No error may end the renewals unnoticed.
            failure = $"the managed certificate in {files.Location} cannot be renewed: {ErrorText.Of(error)}";
            if (failure != before && installed is not null) LogFailure(failure);
        }
        finally
        {
            gate.Release();
        }
    }

    /// <summary>Until the node has read the Raft log, it keeps the names that it has, because they may be those of proxies.</summary>
    private CertificateOrder Order()
    {
        CertificateOrder own = TlsSettings.OrderOf(configuration.Current);
        return configuration.Current.IsWitness ? own
            : own with { Names = [.. own.Names.Union(proxyNames ?? installed?.Facts.Names ?? [])] };
    }

    private async Task RenewAsync(TlsState state)
    {
        (CertificateOrder order, DateTimeOffset now) = (Order(), DateTimeOffset.UtcNow);
        CertificateFacts authority = (state == installed?.State ? installed.Authority : CertificateIssuer.Read(state.Signer.Certificate, null))
            ?? throw new IOException("the CA is damaged");
        if (!RenewalRules.IsDue(installed?.Facts, order, authority, now)) Install(state, installed!.Pem);
        else if (state.Signer.Key is not null)
            Install(state, CertificateIssuer.Issue(state.Signer, order, RenewalRules.IssueTime(installed?.Facts, authority, now)));
        else if (!await FetchAsync()) throw new IOException("no database node has the current CA; run 'patroni-raft tls enable'");

        if (certificateOfPostgres != installed!.Pem && ReloadPostgres?.Invoke() == true) certificateOfPostgres = installed.Pem;
    }

    /// <summary>Returns whether a member has sent a certificate.</summary>
    private async Task<bool> FetchAsync()
    {
        NodeConfiguration node = configuration.Current;
        Uri[] peers =
            [.. from peer in cluster.Current.State.Peers.Values where peer is { Kind: PeerKind.Data, ApiUrl.Length: > 0 } select new Uri(peer.ApiUrl)];
        TlsAnswer answer = await TlsClient.FetchAsync(node, peers.Length > 0 ? peers : node.Raft.Join, FetchLimit, ending.Token);
        if (answer is { Reply: null, IsUnsupported: false } && State?.Signer.Key is null) throw new IOException(answer.Failure);
        bool isUsable = answer.Reply?.State?.MayReplace(State) == true;
        // A node that can sign keeps its own certificate.
        if (isUsable && (State?.Signer.Key is null || answer.Reply!.State != State)) Install(answer.Reply!.State!, answer.Reply.Certificate!);
        mustFetch = false;
        return isUsable;
    }

    /// <summary>Also restores files that were deleted or changed while the agent runs.</summary>
    private void Install(TlsState state, string pem)
    {
        state = (configuration.Current.IsWitness ? state.WithoutKeys() : state).After(State);
        Installed next = state == State && pem == installed!.Pem ? installed : Installed.Of(state, pem) ?? throw new IOException("the CA is damaged");
        // PostgreSQL may have loaded a file that another program has put there.
        if (DurableFile.TryRead(files.CertificateFile) != pem) certificateOfPostgres = null;
        files.Write(state, pem);
        // PostgreSQL may have refused the key at its last reload.
        if (files.RestrictKeys()) certificateOfPostgres = null;
        if (pem != installed?.Pem) LogIssued(next.Facts.End);
        if (installed is null) wake.Release();
        Use(next);
    }

    private void Use(Installed next)
    {
        bool isFirst = installed is null;
        installed = next;
        Publish();
        if (isFirst && !configuration.Current.IsWitness)
            _ = jobs.KeepRunning("the check of PostgreSQL's certificate", WatchFilesAsync, ending.Token);
    }

    private void Publish()
    {
        lock (publishing)
        {
            if (ManagedTls.Of(files, installed?.State) is { } tls)
                configuration.Apply((tls with { IsAltered = tls.IsAltered || isOwnElsewhere }).With(chosen));
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Installed a managed certificate that is valid until {End:u}")]
    private partial void LogIssued(DateTimeOffset end);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Failure}")]
    private partial void LogFailure(string failure);

    private sealed record Installed(TlsState State, string Pem, CertificateFacts Facts, CertificateFacts Authority)
    {
        // Without its own trust, the context would load all CAs of the system to look for the issuer.
        public SslStreamCertificateContext Context => field ??= SslStreamCertificateContext.Create(
            X509Certificate2.CreateFromPem(Pem, Pem), null, offline: true,
            SslCertificateTrust.CreateForX509Collection([X509Certificate2.CreateFromPem(State.Signer.Certificate)]));

        public static Installed? Of(TlsState state, string? pem) =>
            CertificateIssuer.Read(pem, pem) is { } facts && CertificateIssuer.Read(state.Signer.Certificate, state.Signer.Key) is { } authority
                ? new(state, pem!, facts, authority)
                : null;
    }
}
