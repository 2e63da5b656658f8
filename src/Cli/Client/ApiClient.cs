using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using Patroni.Raft.Agent;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Client;

/// <summary>
/// Speaks to the nodes' REST APIs. Any node will do: reads are answered by the first that can, and a dead or hung one costs a fraction
/// of a second. A request that changes something goes to a node that was seen to answer, and is never sent twice once a connection
/// stood, because its outcome is then unknown.
/// </summary>
public sealed class ApiClient : IDisposable
{
    internal const string NoAddress = "No node address is known. ";

    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    // A node in good health answers within milliseconds; the next one need not wait for the timeout of this one.
    private static readonly TimeSpan NextStarts = TimeSpan.FromMilliseconds(250);

    // A switchover or restart answers when it is done. The node must show after this time that it still responds.
    private static readonly TimeSpan ChangeTimeout = TimeSpan.FromMinutes(1);

    private static readonly HttpRequestOptionsKey<RequestKey?> SigningKey = new("key");

    private readonly HttpClient http;
    private readonly CtlSettings ctl;
    private readonly AuthenticationHeaderValue? credentials;
    private readonly List<Uri> nodes;
    private readonly string origin;

    // A stream cannot fall back to an unsigned request, so it is signed only with a key that a node has accepted.
    private volatile RequestKey? acceptedKey;

    /// <summary>The cluster that every request names. If it is not given, it is the cluster that answers first.</summary>
    public string? Scope { get; set; }

    /// <summary>
    /// Signs a request if the node asks for a signature. A key of <c>raft.password</c> signs every request below
    /// <c>/raft/</c>, in place of the credentials.
    /// </summary>
    public Lazy<RequestKey?>? Key { get; init; }

    /// <summary>Whether a read outside <c>/raft/</c> is signed to see requesters and values without masks.</summary>
    public bool SignsReads { get; set; } = true;

    /// <summary>Why the file of a password is unusable. Added to the text of a response with status 401.</summary>
    public string? PasswordProblem { get; init; }

    /// <summary>Why something is changed, for the cluster's history; empty when nobody says.</summary>
    public string ChangeReason { get; set; } = "";

    /// <summary>Who runs this program, for the same: the one who became root by sudo rather than root.</summary>
    private static string Login { get; } =
        $"{(Environment.GetEnvironmentVariable("SUDO_USER") is { Length: > 0 } user ? user : Environment.UserName)}@{Environment.MachineName}";

    /// <summary>A client for these nodes.</summary>
    /// <param name="nodes">Base addresses, most likely first.</param>
    /// <param name="ctl">Credentials and certificates.</param>
    /// <param name="insecure">Whether certificates of nodes are not verified.</param>
    /// <param name="origin">Where the addresses come from, for the sentence that says that none of them answers.</param>
    /// <exception cref="CliException">A certificate file cannot be read.</exception>
    public ApiClient(IEnumerable<Uri> nodes, CtlSettings ctl, bool insecure, string origin)
    {
        this.nodes = [.. nodes.Select(MemberUri.ForAnyMember)];
        this.ctl = ctl;
        this.origin = origin;
        credentials = ctl.Authentication is { } c ? new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{c.Username}:{c.Password}"))) : null;
        var signing = new NodeSigning(
            static request => request.Options.TryGetValue(SigningKey, out var key) ? key : null, NodeConnections.Handler(ctl, insecure));
        http = new HttpClient(new SchemeSelector(ctl, signing)) { Timeout = Timeout.InfiniteTimeSpan };
    }

    /// <summary>Reads from the first node that answers; that one is asked first from now on.</summary>
    /// <exception cref="CliException">No node can be reached.</exception>
    public async Task<ApiAnswer> GetAsync(string path, CancellationToken cancellation)
    {
        using var decided = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var asked = new List<(Uri Node, Task<ApiAnswer> Answer)>();
        var failures = new SortedDictionary<int, string>();
        try
        {
            while (true)
            {
                if (asked.Count < nodes.Count)
                {
                    var node = nodes[asked.Count];
                    // A slow node delays no other here, and the first request includes the TLS handshake.
                    var limit = ctl.Secure(node).Scheme == Uri.UriSchemeHttps ? NodeConnections.HandshakeTimeout : ReadTimeout;
                    asked.Add((node, SendAsync(node, HttpMethod.Get, path, null, limit, decided.Token)));
                }

                var open = asked.Where((_, i) => !failures.ContainsKey(i)).ToList();
                if (open.Count == 0)
                {
                    throw NoNode(failures.Values);
                }

                var patience = asked.Count < nodes.Count ? Task.Delay(NextStarts, decided.Token) : Task.Delay(Timeout.Infinite, decided.Token);
                var first = await Task.WhenAny(open.Select(o => o.Answer).Append(patience));
                cancellation.ThrowIfCancellationRequested();
                var index = asked.FindIndex(a => a.Answer == first);
                if (index >= 0 && first.IsCompletedSuccessfully)
                {
                    Prefer(asked[index].Node);
                    return await asked[index].Answer;
                }

                if (index >= 0)
                {
                    failures[index] = RequestFailure.Of(asked[index].Node, first.Exception!.InnerException!);
                }
            }
        }
        finally
        {
            await decided.CancelAsync();
        }
    }

    /// <summary>Reads the status of the first node that answers, and keeps to that node's cluster from now on.</summary>
    /// <exception cref="CliException">No node can be reached.</exception>
    public async Task<StatusResponse?> IdentifyAsync(CancellationToken cancellation)
    {
        var answer = await GetAsync("/patroni", cancellation);
        if (ApiJson.Read<StatusResponse>(answer.Body)?.Patroni?.Scope is { Length: > 0 } name) Scope ??= name;
        return answer.As<StatusResponse>();
    }

    /// <summary>Reads from one node.</summary>
    /// <exception cref="HttpRequestException">The node cannot be reached.</exception>
    /// <exception cref="TimeoutException">No answer in time.</exception>
    public Task<ApiAnswer> GetFromAsync(Uri node, string path, CancellationToken cancellation)
    {
        // Without a CA file, the handshake loads the system's CAs. That takes seconds on a busy machine, and is not the node's fault.
        bool loadsRoots = node.Scheme == Uri.UriSchemeHttps && ctl.CaCert is null;
        return SendAsync(node, HttpMethod.Get, path, null, loadsRoots ? NodeConnections.HandshakeTimeout : ReadTimeout, cancellation);
    }

    /// <summary>Reads from one node.</summary>
    public Task<NodeReply> AskAsync(Uri node, string path, CancellationToken cancellation) =>
        ReplyAsync(node, GetFromAsync(node, path, cancellation));

    /// <summary>Reads a path for which the node logs in to a server first.</summary>
    public Task<NodeReply> AskSlowAsync(Uri node, string path, CancellationToken cancellation) =>
        ReplyAsync(node, SendPatientlyAsync(node, HttpMethod.Get, path, null, ReadTimeout, cancellation));

    /// <summary>Reads from one node, for a caller that does not report a failure; <c>null</c> without a response.</summary>
    public async Task<ApiAnswer?> TryGetAsync(Uri node, string path, CancellationToken cancellation) =>
        (await AskAsync(node, path, cancellation)).Answer;

    /// <summary>Sends a request that may be repeated to one node.</summary>
    public Task<NodeReply> TrySendAsync(
        Uri node, HttpMethod method, string path, SettingValue? body, TimeSpan limit, CancellationToken cancellation) =>
        ReplyAsync(node, SendAsync(node, method, path, body, limit, cancellation));

    /// <summary>Reads a record from one node; <c>null</c> when there is no node, no response, or another response.</summary>
    public async Task<T?> TryReadAsync<T>(Uri? node, string path, CancellationToken cancellation) where T : class =>
        node is null ? null : (await TryGetAsync(node, path, cancellation))?.As<T>();

    /// <summary>Asks all nodes at once and turns to the first in their order whose answer suits; false when none does.</summary>
    /// <param name="path">What is read.</param>
    /// <param name="suits">Whether an answer does.</param>
    /// <param name="silent">Nodes that are not asked; those that do not answer are added, so that a next try does not wait for them again.</param>
    /// <param name="cancellation">Gives up.</param>
    public async Task<bool> PreferAsync(string path, Func<ApiAnswer, bool> suits, ISet<Uri> silent, CancellationToken cancellation)
    {
        var nodes = this.nodes.Where(n => !silent.Contains(n)).ToList();
        var answers = await Task.WhenAll(nodes.Select(n => TryGetAsync(n, path, cancellation)));
        silent.UnionWith(nodes.Where((_, i) => answers[i] is null));
        var index = Array.FindIndex(answers, a => a is not null && suits(a));
        if (index >= 0)
        {
            Prefer(nodes[index]);
        }

        return index >= 0;
    }

    /// <summary>Sends a change to <paramref name="preferred"/>, else to the next node that answers.</summary>
    /// <exception cref="CliException">No node can be reached, or the outcome is unknown.</exception>
    public async Task<ApiAnswer> ChangeAsync(Uri? preferred, HttpMethod method, string path, SettingValue? body, CancellationToken cancellation,
        string? ifMatch = null)
    {
        var failures = new List<string>();
        foreach (var node in preferred is null ? nodes.ToList() : [MemberUri.ForAnyMember(preferred), .. nodes.Where(n => n != preferred)])
        {
            try
            {
                return await ChangeAtAsync(node, method, path, body, ifMatch, cancellation);
            }
            catch (UnreachableException e)
            {
                failures.Add(e.Message);
            }
        }

        throw NoNode(failures);
    }

    /// <summary>Sends a request record to <paramref name="preferred"/>, else to the next node that answers.</summary>
    /// <exception cref="CliException">No node can be reached, or the outcome is unknown.</exception>
    public Task<ApiAnswer> ChangeAsync<T>(Uri? preferred, HttpMethod method, string path, T? body, CancellationToken cancellation)
        where T : class, IApiRequest =>
        ChangeAsync(preferred, method, path, body is null ? null : ApiJson.ToTree(body), cancellation);

    /// <summary>Sends a change to this node only.</summary>
    /// <exception cref="CliException">It cannot be reached, or the outcome is unknown.</exception>
    public async Task<ApiAnswer> ChangeOnlyAsync(Uri node, HttpMethod method, string path, SettingValue? body, CancellationToken cancellation)
    {
        try
        {
            return await ChangeAtAsync(node, method, path, body, null, cancellation);
        }
        catch (UnreachableException e)
        {
            throw new CliException(e.Message);
        }
    }

    /// <summary>The nodes known so far, in the order in which they are tried.</summary>
    public IReadOnlyList<Uri> Nodes => [.. nodes];

    /// <summary>Opens a stream of server-sent events of one node; the caller disposes the answer.</summary>
    /// <exception cref="HttpRequestException">The node cannot be reached or refuses.</exception>
    /// <exception cref="TimeoutException">No answer in time.</exception>
    public async Task<HttpResponseMessage> OpenStreamAsync(Uri node, string path, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(ReadTimeout);
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(node, path));
        request.Headers.Accept.ParseAdd("text/event-stream");
        AddresseeAt(node).AddTo(request.Headers);
        request.Headers.Authorization = credentials;
        request.Options.Set(SigningKey, acceptedKey);
        try
        {
            var answer = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, limit.Token);
            return answer.IsSuccessStatusCode ? answer : throw Refused(answer, path);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new TimeoutException();
        }
        catch (SocketException e)
        {
            throw ResetAtOnce(e);
        }
    }

    /// <summary>Adds nodes learnt from the cluster, to be tried after the known ones.</summary>
    public void Learn(IEnumerable<Uri> nodes) => this.nodes.AddRange([.. nodes.Except(this.nodes).Select(MemberUri.ForAnyMember)]);

    /// <inheritdoc/>
    public void Dispose() => http.Dispose();

    private static async Task<NodeReply> ReplyAsync(Uri node, Task<ApiAnswer> sending)
    {
        try
        {
            return new(await sending, "");
        }
        catch (Exception e) when (e is HttpRequestException or TimeoutException)
        {
            return NodeReply.Of(node, e);
        }
    }

    // A hung node still takes connections and even requests. It is asked something harmless first, so that its silence is no unknown outcome.
    private async Task<ApiAnswer> ChangeAtAsync(Uri node, HttpMethod method, string path, SettingValue? body, string? ifMatch, CancellationToken cancellation)
    {
        try
        {
            await (node is MemberUri member
                ? RequireMemberAsync(member, cancellation)
                : SendAsync(node, HttpMethod.Head, "/liveness", null, ReadTimeout, cancellation));
        }
        catch (Exception e) when (e is HttpRequestException or TimeoutException)
        {
            throw new UnreachableException(RequestFailure.Of(node, e));
        }

        try
        {
            return await SendPatientlyAsync(node, method, path, body, ChangeTimeout, cancellation, ifMatch);
        }
        catch (HttpRequestException e) when (e.HttpRequestError is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError
            or HttpRequestError.SecureConnectionError)
        {
            throw new UnreachableException(RequestFailure.Of(node, e));
        }
        catch (Exception e) when (e is HttpRequestException or TimeoutException)
        {
            throw new CliException($"The request was sent to {node.Authority}, but no response arrived, "
                + "so the outcome is unknown. Check 'list' before you try again.");
        }
    }

    /// <summary>Patroni and agents before version 0.7.0 ignore the names in a request, but their status has their own names.</summary>
    private async Task RequireMemberAsync(MemberUri member, CancellationToken cancellation)
    {
        var answer = await SendAsync(member, HttpMethod.Get, "/patroni", null, ReadTimeout, cancellation);
        if (ApiJson.Read<StatusResponse>(answer.Body)?.Patroni is { Scope: { Length: > 0 } cluster, Name: { Length: > 0 } name }
            && AddresseeAt(member).WhyNot(cluster, name) is { } refusal) throw new MisdirectedException(refusal);
    }

    private Addressee AddresseeAt(Uri node) => new(Scope, (node as MemberUri)?.Member);

    /// <summary>Waits for the response without a total limit, as long as the node responds to other requests within the interval.</summary>
    private async Task<ApiAnswer> SendPatientlyAsync(
        Uri node, HttpMethod method, string path, SettingValue? body, TimeSpan interval, CancellationToken cancellation, string? ifMatch = null)
    {
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var sending = SendAsync(node, method, path, body, Timeout.InfiniteTimeSpan, waiting.Token, ifMatch);
        while (await Task.WhenAny(sending, Task.Delay(interval, CancellationToken.None)) != sending)
        {
            var asking = SendAsync(node, HttpMethod.Head, "/liveness", null, interval, waiting.Token);
            if (await Task.WhenAny(sending, asking) == sending || asking.IsCompletedSuccessfully) continue;
            cancellation.ThrowIfCancellationRequested();
            await waiting.CancelAsync();
            throw new TimeoutException();
        }

        return await sending;
    }

    private async Task<ApiAnswer> SendAsync(Uri node, HttpMethod method, string path, SettingValue? body, TimeSpan timeout, CancellationToken cancellation,
        string? ifMatch = null)
    {
        // The derivation of the key takes seconds on a busy machine, and must not count against the node.
        if (path.StartsWith("/raft/", StringComparison.Ordinal) && Key?.Value is NodeKey groupKey)
            return await ExchangeAsync(node, method, path, body, timeout, ifMatch, null, groupKey, cancellation);

        var unsigned = await ExchangeAsync(node, method, path, body, timeout, ifMatch, credentials, null, cancellation);
        if (!unsigned.InvitesSignature || (unsigned.IsSuccess && !SignsReads) || Key?.Value is not { } key) return unsigned;
        var signed = await ExchangeAsync(node, method, path, body, timeout, ifMatch, credentials, key, cancellation);
        // A wrong Raft password must not prevent the diagnosis, for which an anonymous read is enough.
        if (signed.Status == 401) return unsigned.IsSuccess ? unsigned : signed;
        acceptedKey = key;
        return signed;
    }

    private async Task<ApiAnswer> ExchangeAsync(Uri node, HttpMethod method, string path, SettingValue? body, TimeSpan timeout,
        string? ifMatch, AuthenticationHeaderValue? login, RequestKey? key, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(timeout);
        using var request = new HttpRequestMessage(method, new Uri(node, path));
        request.Content = body is null ? null : new StringContent(SettingJson.Write(body), Encoding.UTF8, "application/json");
        request.Headers.Authorization = login;
        request.Options.Set(SigningKey, key);
        AddresseeAt(node).AddTo(request.Headers);
        if (method != HttpMethod.Get && method != HttpMethod.Head)
        {
            // Headers are ASCII.
            request.Headers.Add("Raft-Login", Uri.EscapeDataString(Login));
            if (ChangeReason.Length > 0) request.Headers.Add("Raft-Reason", Uri.EscapeDataString(ChangeReason));
        }

        if (ifMatch is not null)
        {
            request.Headers.TryAddWithoutValidation("If-Match", ifMatch);
        }

        try
        {
            using var answer = await http.SendAsync(request, limit.Token);
            if (await Addressee.RefusalAsync(answer, limit.Token) is { } refusal) throw new MisdirectedException(refusal);
            // Nodes send UTF-8. ReadAsStringAsync would throw on an unknown charset of another server.
            var text = Encoding.UTF8.GetString(await answer.Content.ReadAsByteArrayAsync(limit.Token));
            if (answer.Headers.TryGetValues(ReplyCodes.Header, out var code) && code.Contains(ReplyCodes.Waiting))
                throw new NodeWaitingException(ApiJson.Read<StatusResponse>(text)?.Raft?.Reason ?? "waiting for its Raft group");
            if ((int)answer.StatusCode == 401 && PasswordProblem is not null) text = $"{text.TrimEnd()}; {PasswordProblem}";
            return new((int)answer.StatusCode, text, answer.Headers.ETag?.ToString())
            {
                Notes = answer.Headers.TryGetValues("Raft-Note", out var notes) ? [.. notes] : [],
                Code = LegacyReplyCodes.Of(answer, text),
                InvitesSignature = answer.Headers.Contains(NodeKey.NonceHeader)
                    && (method == HttpMethod.Get || (int)answer.StatusCode == 401),
                Method = method,
                Url = request.RequestUri,
            };
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            // SocketsHttpHandler reports its own connect timeout as a cancellation too.
            throw new TimeoutException();
        }
        catch (SocketException e)
        {
            throw ResetAtOnce(e);
        }
    }

    // A node that dies between taking a connection and its first byte: SocketsHttpHandler asks for the peer's address then, and lets the socket's own error
    // through.
    private static HttpRequestException ResetAtOnce(SocketException e) => new(HttpRequestError.ConnectionError, e.Message, e);

    private static HttpRequestException Refused(HttpResponseMessage answer, string path)
    {
        using (answer) return new HttpRequestException($"GET {path} returned HTTP {(int)answer.StatusCode}");
    }

    private void Prefer(Uri node)
    {
        nodes.Remove(node);
        nodes.Insert(0, node);
    }

    private CliException NoNode(IReadOnlyCollection<string> failures) => new(failures.Count == 0
        ? NoAddress + (origin.Length == 0 ? ClusterDiscovery.Advice : origin)
        : $"No node can be reached{(origin.Length == 0 ? "" : $" (addresses from {origin})")}:\n  {string.Join("\n  ", failures)}");

    // Nothing was sent that could have changed something.
    private sealed class UnreachableException(string message) : Exception(message);
}
