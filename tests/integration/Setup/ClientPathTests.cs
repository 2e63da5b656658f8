using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>The applications' addresses of docs/monitoring.md, with a virtual IP, HAProxy and PgBouncer.</summary>
public sealed class ClientPathTests
{
    [Fact]
    public Task Broken_address_is_reported_with_its_cause_once_it_has_worked() => SetupCluster.RunAsync(async cluster =>
    {
        using var network = new TwoNetworks(cluster.Root);
        var scenario = new Scenario(cluster, network);
        await scenario.SetUpAsync();
        await scenario.StartProxyAndCloseApiPortAsync();
        await scenario.BreakEachAddressAsync();
        await scenario.ChangeVirtualIpOfStandbyAsync();
    });

    private sealed class Scenario(SetupCluster cluster, TwoNetworks network)
    {
        private const int PromiseMs = 90_000;
        private const string StartHaproxy = "haproxy -db -f proxy >>haproxy.log 2>&1 & haproxy=$!";
        private readonly SetupNode a = cluster["a"], b = cluster["b"];
        private string[] seen = [];

        public async Task SetUpAsync()
        {
            await network.CreateAsync();
            await network.ProductAsync(1, $"init main --production --vip {TwoNetworks.VirtualIp}/24 --token-file token {OptionsOf(a, 1)}");
            a.Edit("""{"pooler": {"pause_timeout": 60, "resume_timeout": 120}}""");
            await network.ProductAsync(1, $"reload main --force -c {a.File}");
            await network.ProductAsync(1, $"edit-config --force --set ttl=60 -c {a.File}");
            await network.ProductAsync(2, $"join --token-file token {OptionsOf(b, 2)}");
            (a.PrimaryProbe, b.PrimaryProbe) = (network.PrimaryProbe(1, a.ApiPort), network.PrimaryProbe(2, b.ApiPort));
            await Wait.UntilAsync("the watch to see the primary", a.PrimaryProbe);
            string token = (await network.ProductAsync(1, $"token -c {a.File} 2>/dev/null")).Trim();
            await network.RunAsync($"\"${{product[@]}}\" proxy setup {token} --pgbouncer --directory proxy --address {TwoNetworks.Proxy}");
        }

        public async Task StartProxyAndCloseApiPortAsync()
        {
            await ReportedAsync("path.unverified info: .*HAProxy at .* accepts no connection");
            Assert.Single(Paths());

            string log = Path.Combine(a.Data + ".agent", "postgresql.log");
            string closed = $"to {TwoNetworks.AddressOf(1)} ipproto tcp dport {a.ApiPort} prohibit";
            int logged = File.ReadAllText(log).Length;
            await network.RunAsync($"{StartHaproxy}; pgbouncer proxy/pgbouncer.ini >pgbouncer.log 2>&1 & on 2 ip rule add {closed}");
            await ReportedAsync("b api.link warning: the REST API of a ");
            await network.RunAsync($"on 2 ip rule del {closed}");
            await UntilAsync("working addresses", () => Paths() is [] && !Has("api.link"));

            Assert.DoesNotMatch("could not|incomplete|FATAL|ERROR", File.ReadAllText(log)[logged..]);
            Assert.DoesNotMatch("WARNING|ERROR", File.ReadAllText(Path.Combine(cluster.Root, "pgbouncer.log")));
        }

        /// <summary>The new standby has never reached the virtual IP itself, and has no result from before the switchover.</summary>
        public async Task BreakEachAddressAsync()
        {
            await network.ProductAsync(1, $"switchover --candidate b --force -c {a.File}");
            await UntilAsync("a report", () => true);
            Assert.Empty(Paths());

            await network.RunAsync("ip link set clients2 nomaster");
            await ReportedAsync("path.broken warning: .*virtual IP .* client network of b");
            // For the last step. It must follow the report, because a member with a faulty interface does not judge the virtual IP.
            await network.RunAsync("on 1 ip link set to-clients down && on 1 ip link set to-clients name renamed up");

            string blocked = $"to {TwoNetworks.AddressOf(2)} ipproto tcp dport {b.Port} prohibit";
            await network.RunAsync($"ip rule add {blocked}");
            await ReportedAsync("path.none critical: .*HAProxy at .* cannot reach the primary");
            await network.RunAsync($"ip rule del {blocked}");

            await AdmitAsync("postgres,rewind_user");
            await ReportedAsync("path.none critical: .*no login passes PgBouncer.*pg_hba must admit the role patroni_raft_proxy_");
            await AdmitAsync("all");

            await network.RunAsync("kill $haproxy");
            await ReportedAsync("path.none critical: .*HAProxy at .* accepts no connection");
            await network.RunAsync($"{StartHaproxy}; ip link set clients2 master clients");
            await UntilAsync("working addresses", () => Paths() is []);
            Assert.Equal("b", (string?)JsonNode.Parse(await GetAsync("/cluster"))!["members"]!.AsArray()
                .Single(static member => (string?)member!["role"] == "leader")!["name"]);
        }

        public async Task ChangeVirtualIpOfStandbyAsync()
        {
            await ReportedAsync("a vip.failed warning: .*no interface 'to-clients'");
            a.Edit("""{"vip": {"addresses": ["192.0.2.101/24"], "interface": "renamed"}}""");
            await network.ProductAsync(1, $"reload main a --force -c {a.File}");
            await ReportedAsync($"a vip.differs warning: .*from {TwoNetworks.VirtualIp} to 192.0.2.101");
            await UntilAsync("the new interface", () => !Has("vip.failed"));
        }

        private static string OptionsOf(SetupNode node, int host) =>
            string.Join(' ', node.Options).Replace("127.0.0.1", TwoNetworks.AddressOf(host));

        private Task<string> AdmitAsync(string roles)
        {
            IEnumerable<string> rules = roles.Split(',').Select(static role => $"host all {role} all scram-sha-256")
                .Append("host replication replicator all scram-sha-256");
            return network.ProductAsync(2, $"edit-config --force --set 'postgresql.pg_hba=[{string.Join(", ", rules)}]' -c {b.File}");
        }

        private string[] Paths() => Array.FindAll(seen, static line => line.StartsWith(" path.", StringComparison.Ordinal));

        private bool Has(string pattern) => seen.Any(line => Regex.IsMatch(line, pattern));

        private Task<string> GetAsync(string path) =>
            network.RunAsync($"curl -sS --noproxy '*' http://{TwoNetworks.AddressOf(1)}:{a.ApiPort}{path}");

        private async Task ReportedAsync(string pattern)
        {
            var watch = Stopwatch.StartNew();
            await UntilAsync(pattern, () => Has(pattern));
            SpeedLimit.Check($"the report '{pattern}'", watch.ElapsedMilliseconds, PromiseMs, busyLimit: 115_000);
        }

        /// <summary>Each condition is seen as "MEMBERS CODE SEVERITY: MESSAGE".</summary>
        private async Task UntilAsync(string what, Func<bool> condition)
        {
            try
            {
                await Wait.ForAsync(what, async () =>
                {
                    JsonArray conditions = JsonNode.Parse(await GetAsync("/cluster"))!["raft"]?["conditions"]?.AsArray() ?? [];
                    seen = [.. conditions.Select(static one =>
                        $"{string.Join(',', one!["members"]!.AsArray())} {one["code"]} {one["severity"]}: {one["message"]}")];
                    return condition() ? what : null;
                }, pauseMs: 500);
            }
            catch (TimeoutException error)
            {
                throw new TimeoutException($"{error.Message}\nLast seen:\n{string.Join('\n', seen)}", error);
            }
        }
    }
}
