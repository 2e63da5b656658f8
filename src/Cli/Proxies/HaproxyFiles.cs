using System.Net.Sockets;
using System.Text.RegularExpressions;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>Renders the configuration of HAProxy for one cluster. All names begin with the cluster's, so clusters can share a host.</summary>
internal sealed partial class HaproxyFiles(string scope, string directory, ProxyPlan plan, ProxyReply cluster, HostAddresses addresses)
{
    public const string Suffix = ".cfg";

    private const int StatusConnections = 100, ConnectionsPerMember = 8;

    /// <summary>The bytes that follow the length in PostgreSQL's CancelRequest.</summary>
    private const string CancelCode = "04d2162e";

    /// <summary>HAProxy evaluates the condition at every start, so the file stays right when HAProxy is upgraded.</summary>
    private const string NoServerName = """

            # From 3.3, HAProxy would verify the certificate against the checks' Host header instead of the member's name.
            .if version_atleast(3.3)
                default-server no-sni-auto
            .endif
        """;

    private readonly string prefix = NameOf(scope);

    public string ConfigurationFile => Path.Combine(directory, prefix + Suffix);

    private string ScriptFile => Path.Combine(directory, $"{prefix}.lua");

    private string RootsFile => Path.Combine(directory, $"{prefix}-ca.crt");

    private string CheckSocket => $"abns@patroni-raft-{plan.Port}";

    private int Reserve => StatusConnections + (ConnectionsPerMember * cluster.Members.Count);

    private string RejectWhenFull => $"tcp-request content reject if {{ lua.{prefix}-is-full -m bool }}";

    private string Fallback => plan.FallsBack ? $"\n    use_backend {prefix}-primary if {{ nbsrv({prefix}-replicas) eq 0 }}" : "";

    private string Balance => plan.BalancesBySource ? "balance source\n    hash-type consistent" : "balance leastconn";

    /// <summary>A name that is safe in a configuration and as a file name.</summary>
    public static string NameOf(string text) => Unsafe().IsMatch(text) ? $"{Unsafe().Replace(text, "_")}-{StableHash.Of(text):x8}" : text;

    /// <summary>The configuration is last, so that it never appears without the files that it names.</summary>
    public GeneratedFile[] Render() =>
    [
        new(RootsFile, cluster.Roots + plan.OwnRoots),
        new(ScriptFile, new HaproxyScript(prefix, CheckSocket, Reserve, plan.FallsBack).Render(), "--"),
        new(ConfigurationFile, string.Join("\n\n", Clients(), Status(), Checks(), ForEach(Agent, "\n\n")) + "\n"),
    ];

    private static string Bind(int port) => Socket.OSSupportsIPv6 ? $"bind :::{port} v4v6" : $"bind :{port}";

    private string Server(string name, string host, int port) => $"server {name} {host}:{port}{addresses.OptionFor(host)}";

    private string Clients() => $$"""
        global
            lua-load '{{ScriptFile}}'

        defaults
            mode tcp
            retries 0
            timeout connect 2s
            timeout check 3s
            # PostgreSQL limits sessions. Keepalives find the lost hosts.
            timeout client 24d
            timeout server 24d
            timeout client-fin 30s
            option tcpka
            clitcpka-idle 60s
            clitcpka-intvl 10s
            clitcpka-cnt 6
            srvtcpka-idle 5s
            srvtcpka-intvl 5s
            srvtcpka-cnt 4
            default-server init-addr libc,none

        listen {{prefix}}-primary
            {{Bind(plan.Port)}}
            maxconn 10000
            tcp-request inspect-delay 35s
            {{RejectWhenFull}}
            tcp-request content lua.{{prefix}}-await-primary
            # Only use-server routes connections. The state of a server decides when its sessions are closed.
            option persist
            default-server weight 0 on-marked-down shutdown-sessions
            {{ForEach((name, _) => $"use-server {name} if {IsPrimary(name)}")}}
            {{ForEach((name, member) => $"{Server(name, member.Host, member.Port)} track {prefix}-not-replaced/{name}")}}

        frontend {{prefix}}-signal
            bind {{CheckSocket}}-signal
            tcp-request content use-service lua.{{prefix}}-signal-primary

        frontend {{prefix}}-kept
            bind {{CheckSocket}}-kept
            tcp-request content use-service lua.{{prefix}}-list-kept

        listen {{prefix}}-replicas
            {{Bind(plan.ReplicaPort)}}
            maxconn 10000
            tcp-request inspect-delay 5s
            {{RejectWhenFull}}
            tcp-request content use-service lua.{{prefix}}-cancel if { req.payload(4,4) -m bin {{CancelCode}} }{{Fallback}}
            {{Balance}}
            retries 2
            option redispatch 1
            # HAProxy requires the setting of the tracked backend here too.
            option httpchk
            http-check disable-on-404
            default-server on-marked-down shutdown-sessions
            {{ForEach((name, member) => $"{Server(name, member.Host, member.Port)} track {prefix}-takes-readers/{name}")}}
        """;

    private string Status()
    {
        string answer = $"content-type text/plain string {cluster.Host.Version()}";
        string pools = plan.PoolerPort == 0 ? "" : $" {{ nbsrv({prefix}-pooler) gt 0 }}";
        string pooler = plan.PoolerPort == 0 ? "" : $"\n\n{PoolerCheck()}";
        return $$"""
            # /ready is for a load balancer in front of this proxy, and also passes during a leader change.
            frontend {{prefix}}-status
                mode http
                {{Bind(plan.StatusPort)}}
                maxconn {{StatusConnections}}
                timeout client 5s
                timeout http-request 5s
                acl has_member nbsrv({{prefix}}-is-primary) gt 0
                acl has_member nbsrv({{prefix}}-is-replica) gt 0
                http-request return status 200 {{answer}} if { path /ready } has_member{{pools}}
                http-request return status 200 {{answer}} if { path /primary } { nbsrv({{prefix}}-is-primary) eq 1 }
                http-request return status 503 {{answer}}{{pooler}}
            """;
    }

    private string PoolerCheck() => $"""
        # A hung PgBouncer still accepts connections. A running one declines this GSSENCRequest, and logs nothing.
        backend {prefix}-pooler
            option tcp-check
            tcp-check send-binary 0000000804d21630
            tcp-check expect string N
            server pgbouncer 127.0.0.1:{plan.PoolerPort} check inter 1s fall 2 rise 1
        """;

    private string Checks() => $$"""
        # An agent delays its answer for up to 1 s while its role stays the same, so a change arrives at once.
        {{Check("is-primary", "inter 25ms fall 1")}}

        # Sessions end when another member is the primary. They survive a restart of the primary's agent.
        {{Check("not-replaced", "inter 250ms fastinter 50ms fall 3")}}

        # A replica is taken out after 5 s, which is longer than a restart of its agent.
        {{Check("is-replica", "inter 1s fall 6")}}

        {{Check("is-current", "inter 1s fall 6")}}

        # The answer 404 is for a replica that lags. It gets no new sessions, and keeps the open ones.
        {{Check("takes-readers", "inter 100ms fall 1")}}
            http-check disable-on-404

        # All checks pass through this frontend, which keeps the connections to the agents open.
        frontend {{prefix}}-checks
            mode http
            bind {{CheckSocket}}
            timeout client 5s
            {{ForEach((name, _) => $"http-request return status 200 if {{ path /not-replaced/{name} }} {IsPrimary(name)}")}}
            http-request return status 503 if { path_beg /not-replaced/ } { nbsrv({{prefix}}-is-primary) gt 0 }
            http-request return status 200 if { path_beg /not-replaced/ }
            {{ForEach((name, _) => ReaderAnswer(200, "is-current", name))}}
            {{ForEach((name, _) => ReaderAnswer(404, "is-replica", name))}}
            http-request return status 503 if { path_beg /takes-readers/ }
            {{ForEach((name, _) => $"use_backend {prefix}-agent-{name} if METH_OPTIONS {{ path /is-primary/{name} /is-replica/{name} /is-current/{name} }}")}}
        """;

    private string ReaderAnswer(int status, string question, string name) =>
        $"http-request return status {status} if {{ path /takes-readers/{name} }} {{ srv_is_up({prefix}-{question}/{name}) }}";

    private string Check(string question, string timing) => $"""
        backend {prefix}-{question}
            option httpchk
            http-check send meth OPTIONS uri-lf /{question}/%[srv_name] ver HTTP/1.1 hdr Host localhost
            http-check expect status 200
            default-server check {timing} rise 1
            {ForEach((name, _) => $"server {name} {CheckSocket}")}
        """;

    private string Agent(string name, ProxyMember member)
    {
        var api = new Uri(member.ApiUrl);
        // HAProxy compares only DNS names. Managed certificates also list their IP addresses as such.
        string host = plan.OwnRoots.Length > 0 && api.HostNameType != UriHostNameType.Dns ? "" : $" verifyhost {api.IdnHost}";
        bool isHttps = api.Scheme == Uri.UriSchemeHttps;
        string tls = isHttps ? $" ssl verify required ca-file '{RootsFile}'{host}" : "";
        return $$"""
            backend {{prefix}}-agent-{{name}}
                mode http
                timeout server 3s
                http-reuse always
                http-request set-uri /replica if { path_beg /is-replica/ }
                http-request set-uri /replica?lag=16MB if { path_beg /is-current/ }
                http-request set-uri /primary?wait_while=200 if { path_beg /is-primary/ } {{IsPrimary(name)}}
                http-request set-uri /primary?wait_while=503 if { path_beg /is-primary/ }{{(isHttps ? NoServerName : "")}}
                {{Server(name, api.IdnHost, api.Port)}}{{tls}}
            """;
    }

    private string IsPrimary(string name) => $"{{ srv_is_up({prefix}-is-primary/{name}) }}";

    private string ForEach(Func<string, ProxyMember, string> render, string separator = "\n    ") =>
        string.Join(separator, cluster.Members.Select(member => render(NameOf(member.Name), member)));

    [GeneratedRegex("[^A-Za-z0-9_.-]|^[.]")]
    private static partial Regex Unsafe();
}
