using System.Net;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Poolers;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Tls;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Endpoints;

/// <summary>Serves one request of <c>proxy setup</c> or <c>proxy remove</c>. Only the leader makes changes, because it creates the role.</summary>
internal sealed class ProxyEnrollment(HttpContext context, ApiContext api, JoinChannel channel, Enrollment enrollment)
{
    /// <summary>Nothing on a proxy host renews the certificate, so it ends with its CA.</summary>
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(100 * 365);

    private readonly ProxyRequest request = enrollment.Proxy!;
    private readonly RaftSecurity security = JoinTokenEndpoints.SecurityOf(api);
    private readonly ILocalNode node = (ILocalNode)api.Node;
    private readonly TlsState? tls = api.Options.ManagedTls?.State;

    public async Task AnswerAsync()
    {
        ClusterState state = await api.ReadAsync(context.RequestAborted);
        if (await WhyRefusedAsync(state) is var (status, refusal))
        {
            await Reply.Text(context, status, refusal);
            return;
        }

        if (request.Fingerprints is { } stored && ProxyRules.Find(state, request.Address) is not null)
            api.ProxyFingerprints[request.Address] = stored;
        ProxyReply reply = Describe(state);
        // The survey is first, so that a database that is created meanwhile still counts as new.
        if (request.PoolerPort != 0) reply = reply with { Server = await SurveyAsync() };
        if (request.Step == ProxyStep.Register) reply = reply with { Secrets = SecretsOf(reply.Host) };
        if (request.Step != ProxyStep.Describe)
        {
            // One unusable database must not keep a proxy from following the members and the CAs.
            List<string>? skipped = request.IsUnattended ? [] : null;
            PoolerRoleChange change = await ChangeRoleAsync(state, reply.Secrets, skipped);
            if (change.PendingDatabases > 0)
            {
                await Reply.Text(context, ProxyRequest.UnfinishedStatus,
                    $"{change.PendingDatabases} databases still need PgBouncer's lookup function. Repeat the command to continue.");
                return;
            }
            if (change.Error is { } error)
            {
                await Reply.Text(context, 409, $"The role of PgBouncer cannot be changed: {error}. Remove the cause, and repeat the command.");
                return;
            }
            reply = reply with { SkippedDatabases = skipped };
            await api.Node.ProposeAsync(reply.Secrets is null ? new RemoveProxy(request.Address) : new SetProxy(reply.Host),
                new("proxy", "", $"{context.Connection.RemoteIpAddress}", ""), api.Options.LogTimeout, context.RequestAborted);
        }
        await Reply.Json(context, new EnrollmentResponse(channel.Seal(ApiJson.ToBytes(new EnrollmentResult(Proxy: reply)))));
    }

    private async Task<(int Status, string Text)?> WhyRefusedAsync(ClusterState state)
    {
        if (!TlsSettings.IsName(request.Address) || (request.Endpoint is { } name && !TlsSettings.IsName(name)))
            return (400, $"The address and the endpoint must each be {TlsSettings.NameRule}.");
        int[] ports = [request.Port, request.ReplicaPort, request.StatusPort, request.PoolerPort];
        if (!Enum.IsDefined(request.Step) || ports.Any(static port => port is < 0 or > ushort.MaxValue))
            return (400, "The request has an invalid step or port.");
        if (node.Postgres is null) return (503, $"{node.Configuration.Name} is a witness.");
        if ((request.Step != ProxyStep.Describe || request.IsUnattended) && (state.Leader != node.Configuration.Name || state.Leadership is not Led))
            return (503, $"{node.Configuration.Name} is not the leader.");
        if (request.IsUnattended && ClientRules.WhyProxyUpdatesWait(state, api.Options.Clock.GetUtcNow().ToUnixTimeMilliseconds()) is { } work)
            return (503, $"The update waits, because {work}.");

        ProxyHost? known = ProxyRules.Find(state, request.Address);
        if (request.Step == ProxyStep.Remove && known is null)
        {
            IEnumerable<string> all = (state.Proxies ?? []).Select(static proxy => proxy.Address).DefaultIfEmpty("none");
            return (404, $"The cluster has no proxy at {request.Address}. Its proxies are: {string.Join(", ", all)}.");
        }
        if (request.PoolerPort != 0 && state.IsStandbyCluster)
            return (409, "A standby cluster cannot create the role of PgBouncer. Add --pgbouncer after the promotion.");
        if (known is null && state.Proxies?.Length >= ProxyRules.Capacity)
            return (409, $"The cluster has {ProxyRules.Capacity} proxies, which is the limit. Run 'patroni-raft proxy remove ADDRESS'.");
        if (await WhyNotAuthorizedAsync(known) is { } denied) return (403, denied);
        return await FindTrustAsync(state) is { } trust
            ? (409, $"On {node.Configuration.Name}, {trust}. Then repeat the command.")
            : null;
    }

    /// <summary>
    /// Only <c>proxy setup</c> is refused. A running proxy must still follow the members, or its clients would lose the
    /// primary.
    /// </summary>
    private async Task<string?> FindTrustAsync(ClusterState state)
    {
        // A request without ports only looks for the members, or removes the proxy.
        if (request is not { Port: not 0, IsUnattended: false, Fingerprints: null }) return null;
        // With NAT or several interfaces, the proxy's connections come from another address than its own.
        string[] seen = context.Connection.RemoteIpAddress is { } peer && !IPAddress.IsLoopback(peer)
            ? [$"{(peer.IsIPv4MappedToIPv6 ? peer.MapToIPv4() : peer)}"]
            : [];
        return (await ProxyTrust.FindAsync(node.Postgres!, state, [request.Address, .. seen], context.RequestAborted))?.Message;
    }

    private async Task<string?> WhyNotAuthorizedAsync(ProxyHost? known)
    {
        if (ProxySecrets.Include(ProxySecrets.OfOperator(security), enrollment.Secret)) return null;
        if (ProxySecrets.Include(ProxySecrets.OfProxy(security, request.Address), enrollment.Secret))
        {
            // With a free choice of the endpoint, a proxy could get a certificate for any name.
            string? cause = known is null ? "This proxy was removed from the cluster"
                : (request.Endpoint ?? known.Endpoint) != known.Endpoint ? "The endpoint changes"
                : null;
            return cause is null ? null
                : $"{cause}, so you need a token. Run 'patroni-raft token' on a member, and repeat the command as 'proxy setup -', which asks for it.";
        }

        InspectionRequest? onlyChecks = request.Step == ProxyStep.Describe ? new() : null;
        return await JoinTokenEndpoints.WhyRefusedAsync(context, api, enrollment with { Inspection = onlyChecks, Name = $"proxy {request.Address}" });
    }

    private ProxyReply Describe(ClusterState state)
    {
        Member[] members = [.. ProxyRules.Servers(state)];
        string endpoint = request.Endpoint ?? ProxyRules.Find(state, request.Address)?.Endpoint
            ?? SettingReader.Text(node.Configuration.Document.Find("tls.endpoint"))?.ToLowerInvariant() ?? request.Address;
        string?[] authorities = [tls?.Signer.Certificate, tls?.Next?.Certificate, tls?.Previous];
        ProxyHost host = new(request.Address, request.Port, request.StatusPort, request.PoolerPort, endpoint,
            [.. members.Select(ProxyRules.AddressesOf)], [.. authorities.OfType<string>().Select(ProxyRules.DigestOf)]);
        ClusterState withHost = state with { Proxies = [.. (state.Proxies ?? []).Where(other => other.Address != host.Address), host] };
        return new(
            state.FeatureLevel < FeatureLevels.ProfileLevel ? host : host with { ReplicaPort = request.ReplicaPort },
            [.. members.Select(static one => new ProxyMember(one.Name.Value, one.Report.Host, one.Report.Port, one.Report.ApiUrl))],
            tls?.Roots() ?? "", tls?.Mode == TlsMode.Required, members.Any(static one => one.Report.HasOwnCertificate),
            state.IsStandbyCluster, node.Postgres!.Database)
        {
            Registered = state.Proxies ?? [],
            Fingerprints = ProxySecrets.Fingerprints(security),
            VirtualIp = TlsSettings.VirtualIpOf(node.Configuration),
            DirectEndpoint = PathHistory.DirectEndpoint(withHost, TlsSettings.EndpointOf(node.Configuration)),
        };
    }

    private async Task<PooledServer?> SurveyAsync()
    {
        var role = new Credentials
        {
            Username = PoolerRoles.NameOf(node.Configuration.Scope, request.Address),
            Password = ProxySecrets.OfProxy(security, request.Address)[0],
        };
        return await PoolerSurvey.TakeAsync(node.Postgres!, role, context.RequestAborted) is { } found
            ? new(found.Major, found.Connections, found.Roles, [.. found.Databases.Select(static database => database.Name)],
                StableHash.Of(string.Join(' ', found.Databases.Select(static database => database.Oid))).ToString("x8"), found.HasLogin)
            : null;
    }

    private ProxyLogin SecretsOf(ProxyHost proxy)
    {
        string[] names = [.. new[] { proxy.Address, proxy.Endpoint, "localhost", "127.0.0.1", "::1" }.Distinct()];
        ProxyLogin[] logins =
        [
            .. ProxySecrets.OfProxy(security, proxy.Address)
                .Zip(ProxySecrets.Fingerprints(security), static (password, key) => new ProxyLogin(password, key)),
        ];
        return logins[0] with
        {
            Certificate = proxy.PoolerPort == 0 || tls is null ? null : CertificateIssuer.Issue(tls.Signer, new(names, Lifetime), DateTimeOffset.UtcNow),
            Second = logins.ElementAtOrDefault(1),
        };
    }

    private async Task<PoolerRoleChange> ChangeRoleAsync(ClusterState state, ProxyLogin? login, List<string>? skipped)
    {
        string role = PoolerRoles.NameOf(node.Configuration.Scope, request.Address);
        if (login is not null && request.PoolerPort != 0)
            return await PoolerRoles.CreateAsync(node.Postgres!, role, login.Password, request.InAllDatabases, context.RequestAborted, skipped);
        return ProxyRules.Find(state, request.Address) is { PoolerPort: not 0 } && !state.IsStandbyCluster
            ? await PoolerRoles.DropAsync(node.Postgres!, role, context.RequestAborted)
            : PoolerRoleChange.Done;
    }
}
