using System.Diagnostics;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Client;

/// <summary>The cluster as a client sees it.</summary>
public sealed class ClusterClient : IDisposable
{
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(200);

    private readonly Action<string> warn;
    private bool isCutOff;

    /// <summary>A client for the nodes that were found.</summary>
    /// <param name="found">Where they are.</param>
    /// <param name="insecure">Whether certificates of nodes are not verified.</param>
    /// <param name="warn">Gets what the user must know about an answer.</param>
    public ClusterClient(FoundCluster found, bool insecure, Action<string> warn)
    {
        Api = new ApiClient(found.Urls, found.Ctl, insecure, found.Origin)
        {
            Key = new(() => KeyOf(found)),
            PasswordProblem = found.PasswordProblem,
            // With -d, a configuration may only lend its credentials.
            Scope = found.Origin.Length > 0 ? found.Scope : null,
        };
        Scope = found.Scope;
        this.warn = warn;
    }

    /// <summary>The nodes.</summary>
    public ApiClient Api { get; }

    /// <summary>Name of the cluster in the configuration; <c>null</c> when only addresses were given.</summary>
    public string? Scope { get; }

    /// <summary>After an agent ended, or on a busy machine, the nodes elect a leader of their group, which takes up to a second as a rule.</summary>
    public static TimeSpan UsualPatience { get; } = TimeSpan.FromSeconds(3);

    /// <summary>How long the nodes may know no leader of their group before they count as cut off.</summary>
    public TimeSpan ElectionPatience { get; init; } = UsualPatience;

    /// <summary>Reads the cluster from the first node that answers and is in touch with the others.</summary>
    /// <exception cref="CliException">No node answers, or the answer is none of this product.</exception>
    public async Task<ClusterView> ReadAsync(CancellationToken cancellation)
    {
        var status = await Api.IdentifyAsync(cancellation);
        var isAlone = IsCutOff(status) && !await TurnToMajorityAsync(cancellation);
        if (isAlone)
        {
            warn("No reachable node has contact with a majority of the Raft group. The information may be out of date. "
                + "Run 'raft status'.");
        }

        // The node that was chosen: a quicker one may be cut off.
        var answer = await Api.TryGetAsync(Api.Nodes[0], "/cluster", cancellation) ?? await Api.GetAsync("/cluster", cancellation);
        var cluster = answer.Require<ClusterResponse>();
        var view = Learn(cluster);
        // The reserve of a major upgrade has the old version's identifier.
        view = ClusterView.From(cluster,
            cluster.Raft?.Upgrade?.DatabaseSystemIdentifier ?? status?.DatabaseSystemIdentifier ?? await LeadersIdentifierAsync(view, cancellation));
        return view with
        {
            Scope = view.Scope.Length > 0 ? view.Scope : Scope ?? "",
            HasNoQuorum = isAlone && status?.Raft?.Problems?.Any(static problem => problem.Code == ProblemCodes.NoQuorum) == true,
        };
    }

    /// <summary>The status of a member; <c>null</c> when there is no member, or the member does not respond.</summary>
    public async Task<StatusResponse?> StatusAsync(ClusterMember? member, CancellationToken cancellation) =>
        member is null ? null : (await AskStatusAsync(member, cancellation)).As<StatusResponse>();

    /// <summary>Asks a member for its status, for a caller that reports why there is none.</summary>
    public async Task<NodeReply> AskStatusAsync(ClusterMember member, CancellationToken cancellation) =>
        ClusterView.Api(member) is { } node
            ? await Api.AskAsync(node, "/patroni", cancellation)
            : new(null, $"{member.Name} has no REST API address. Set restapi.connect_address on that member.");

    /// <summary>The dynamic configuration, for a caller that needs every value.</summary>
    /// <exception cref="CliException">There is none yet, or the node has masked a value.</exception>
    public async Task<SettingMap> ConfigAsync(CancellationToken cancellation) => RequireUnmasked(await VisibleConfigAsync(cancellation));

    /// <summary>The dynamic configuration, which has masks if this client may not write.</summary>
    /// <exception cref="CliException">There is none yet.</exception>
    public async Task<SettingMap> VisibleConfigAsync(CancellationToken cancellation) => (await VersionedConfigAsync(cancellation)).Document;

    /// <summary>Returns the document if it has no mask.</summary>
    /// <exception cref="CliException">The document has a mask.</exception>
    public static SettingMap RequireUnmasked(SettingMap document) => SettingMask.PathsIn(document).ToList() is [var first, ..] paths
        ? throw new CliException($"The node has masked {first}{(paths.Count > 1 ? $" and {paths.Count - 1} more" : "")}, "
            + "because this client may not change the cluster. Run the command with sudo on a member, or give credentials with -c FILE.")
        : document;

    /// <summary>The dynamic configuration and its version. The document has masks if this client may not write.</summary>
    /// <exception cref="CliException">There is none yet.</exception>
    public async Task<(SettingMap Document, string? Version)> VersionedConfigAsync(CancellationToken cancellation)
    {
        var answer = await Api.GetAsync("/config", cancellation);
        if (answer.Status == 401) throw answer.Unexpected();
        return answer.IsSuccess && answer.Json is SettingMap document
            ? (document, answer.ETag)
            : throw new CliException(
                $"The config key does not exist in the cluster{(Scope is null ? "" : " " + Scope)} (GET /config returned HTTP {answer.Status})");
    }

    /// <summary>The interval of the nodes' loops.</summary>
    public async Task<long> LoopWaitMsAsync(CancellationToken cancellation) =>
        DynamicConfiguration.ReadAccepted(SettingJson.Write(await VisibleConfigAsync(cancellation))).LoopWaitMs;

    /// <summary>Refuses a cluster name on the command line that is not this cluster's.</summary>
    /// <exception cref="CliException">The names differ.</exception>
    public static void CheckName(string? wanted, ClusterView view)
    {
        if (wanted is { Length: > 0 } && wanted != view.Scope)
        {
            throw new CliException($"These nodes belong to cluster '{view.Scope}', not '{wanted}'. Correct the name, "
                + "or select other nodes with -c or -d.");
        }
    }

    /// <inheritdoc/>
    public void Dispose() => Api.Dispose();

    /// <summary>Turns to a node that knows a leader; false when none does, which is waited for once and not at every look of somebody who watches.</summary>
    private async Task<bool> TurnToMajorityAsync(CancellationToken cancellation)
    {
        var start = Stopwatch.GetTimestamp();
        var silent = new HashSet<Uri>();
        while (true)
        {
            var isLast = isCutOff || Stopwatch.GetElapsedTime(start) >= ElectionPatience;
            if (await Api.PreferAsync("/patroni", static answer => answer.As<StatusResponse>() is { } status && !IsCutOff(status), silent, cancellation))
            {
                isCutOff = false;
                return true;
            }

            if (isLast)
            {
                isCutOff = true;
                return false;
            }

            // Only some of the nodes may have been named, maybe just the one that was started a moment ago.
            if ((await Api.GetAsync("/cluster", cancellation)).As<ClusterResponse>() is { } cluster)
            {
                Learn(cluster);
            }

            await Task.Delay(AskAgain, cancellation);
        }
    }

    private ClusterView Learn(ClusterResponse cluster)
    {
        var view = ClusterView.From(cluster, null);
        Api.Learn(view.Members.Select(ClusterView.Api).OfType<Uri>());
        return view;
    }

    // Derived when the first request is signed: it takes a noticeable part of a second.
    private static RequestKey? KeyOf(FoundCluster found)
    {
        try
        {
            return found switch
            {
                { RaftPassword: { Length: > 0 } password, Scope: { } scope } => RequestKey.For(RaftSecurity.Password(password, scope)),
                { RaftTls: { } tls } => RequestKey.For(RaftSecurity.Certificates(tls.CertFile, tls.KeyFile, tls.CaFile)),
                _ => null,
            };
        }
        catch (RaftStartException)
        {
            // A user who cannot read the private key is an anonymous client.
            return null;
        }
    }

    // A node that knows no leader of the group tells the past. One that says nothing about it is another product, and is believed.
    private static bool IsCutOff(StatusResponse? status) => status?.Raft?.Leader is { Value: null };

    // The first node may have no PostgreSQL (yet); the leader surely has one.
    private async Task<string?> LeadersIdentifierAsync(ClusterView view, CancellationToken cancellation) =>
        (await StatusAsync(view.Leader, cancellation))?.DatabaseSystemIdentifier;
}
