using System.Text.Json;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Routing;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.Cli;
using Patroni.Raft.UnitTests.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>What a client without write access sees of the dynamic configuration. Every secret contains "hush".</summary>
public sealed class MaskTests
{
    private const string Secrets = """
        {"postgresql": {
          "pg_hba": ["host all all 10.0.0.0/8 scram-sha-256", "host all all all ldap ldapbasedn=a ldapbindpasswd=hush1"],
          "parameters": {"archive_command": "push --key hush2", "pgrst.jwt_secret": "hush3", "app.salt": "hush4"} } }
        """;

    private static readonly (string, string) Login = ("Authorization", "Basic " + Convert.ToBase64String("admin:secret"u8));
    private static readonly ApiOptions WithLogin = ApiFixture.Options with { Authentication = new("admin", "secret") };

    [Theory]
    [InlineData("ttl", "30")]
    [InlineData("loop_wait", "\"500ms\"")]
    [InlineData("synchronous_mode", "\"quorum\"")]
    [InlineData("standby_cluster.host", "\"db1,db2\"")]
    [InlineData("slots.a", """{"type":"logical","database":"app","plugin":"pgoutput"}""")]
    [InlineData("postgresql.parameters", """{"work_mem":"4 MB","wal_level":"logical","jit":"off","TimeZone":"Europe/Rome","a.b":""}""")]
    [InlineData("postgresql.parameters_replica.shared_preload_libraries", "\"pg_cron,auto_explain\"")]
    [InlineData("postgresql.pg_hba", """["local all all peer","hostssl \"my db\" +ops 10.0.0.0 255.0.0.0 scram-sha-256"]""")]
    [InlineData("postgresql.pg_ident", """["admins root postgres"]""")]
    public void Harmless_value_stays_readable(string path, string json) => Assert.Equal(json, Masked(path, json));

    [Theory]
    [InlineData("postgresql.parameters.app.colour", "\"hush\"")]
    [InlineData("postgresql.parameters.app.timezone", "\"hush\"")]
    [InlineData("postgresql.parameters.app.colour", "\"1234567890123456789012345\"")]
    [InlineData("postgresql.recovery_conf.restore_command", "\"get hush\"")]
    [InlineData("postgresql.callbacks.on_start", "\"notify hush\"")]
    [InlineData("postgresql.walg.host", "\"hush\"")]
    [InlineData("postgresql.authentication.superuser.password", "1234")]
    [InlineData("postgresql.pg_hba", "\"hush\\\" ldapport=389\"")]
    [InlineData("postgresql.pg_ident", "\"a b c # hush\"")]
    [InlineData("backup.verify_command", "\"check hush\"")]
    [InlineData("unknown", "\"hush\"")]
    public void Other_text_is_masked(string path, string json) => Assert.Equal($"\"{SettingMask.Text}\"", Masked(path, json));

    [Theory]
    [InlineData("host all all all ldap ldapurl=\"ldap://a:hush@b\"", "host all all all ldap <masked>")]
    [InlineData("host all all all md5# hush", "host all all all md5<masked>")]
    [InlineData("local all all peer\nhost a b c radius radiussecrets=\"a \\\nhush\"", "local all all peer\nhost a b c radius <masked>\n<masked>")]
    public void Rule_is_shown_up_to_its_options(string rule, string shown) => Assert.Equal(
        shown, SettingReader.Text(SettingMask.Of("postgresql.pg_hba_primary", new SettingScalar(rule, SettingScalarKind.Text))));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_route_shows_a_secret_to_a_reader(bool isUpgraded)
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: WithLogin);
        if (isUpgraded) api.Node.Cluster.Upgraded();
        // A change during a failover is part of the explanation, and a long change is stored cut.
        LeaderLease lease = api.Node.Cluster.Lease;
        api.Node.Do(new ExpireLeader(lease.Epoch, lease.LastRenewalIndex, false));
        Assert.True(api.Node.Do(new PatchConfig(Secrets, 0)).IsAccepted);
        RecordedCluster.TakeOver(api.Node, RecordedCluster.Name(1));
        Assert.True(api.Node.Do(new PatchConfig($$"""{"postgresql": {"pre_promote": "hush5 {{new string('x', 9000)}}"} }""", 0)).IsAccepted);
        Assert.True(api.Node.Do(new PatchConfig("""
            {"postgresql": {"pg_hba": ["host all all all radius radiusservers=a radiussecrets=hush6", "local all all peer"]} }
            """, 0)).IsAccepted);
        if (isUpgraded)
        {
            const string Demotion = """{"kind": "demote-cluster", "parameters": {"restore_command": "get hush7"}}""";
            Assert.Equal(202, (await api.SendAsync("POST", "/operations", Demotion, Login)).Status);
            Assert.Contains("hush7", (await api.SendAsync("GET", "/operations", null, Login)).Text);
        }

        foreach (ApiRoute route in RouteTable.All.Where(static route => route.Methods.Contains("GET") && route.Path != "/events/stream"))
        {
            string path = route.Path.Replace("{id}", $"{api.Node.Cluster.State.Operation?.Id}", StringComparison.Ordinal);
            Assert.DoesNotContain("hush", $"{path}: {(await api.SendAsync("GET", path)).Text}");
        }
        using var stream = new StreamReader(await api.Client.GetStreamAsync("/events/stream?since=0"));
        for (long seen = 0; seen < api.Node.Cluster.State.EventCount;)
        {
            string line = (await stream.ReadLineAsync())!;
            Assert.DoesNotContain("hush", line);
            if (line.StartsWith("data:", StringComparison.Ordinal)) seen++;
        }

        Assert.Contains("local all all peer", (await api.SendAsync("GET", "/ui/events")).Text);
        foreach (string path in (string[])["/config", "/state", "/events", "/ui/events"])
        {
            Assert.Contains("hush3", (await api.SendAsync("GET", path, null, Login)).Text);
            Assert.Equal(401, (await api.SendAsync("GET", path, null, ("Authorization", "Basic d3Jvbmc6d3Jvbmc="))).Status);
        }
    }

    [Fact]
    public async Task Client_outside_the_allowlist_gets_masks()
    {
        await using ApiFixture api = await StartAsync(WithLogin with { Allowlist = ["10.0.0.0/8"] });
        Assert.DoesNotContain("hush", (await api.SendAsync("GET", "/config", null, Login)).Text);
    }

    [Fact]
    public async Task Write_with_a_mask_is_refused()
    {
        await using ApiFixture api = await StartAsync(WithLogin);
        api.Node.Cluster.Upgraded();
        string before = api.Node.Cluster.State.Config.Json, masked = (await api.SendAsync("GET", "/config")).Text;
        (string, string, string)[] writes =
        [
            ("PUT", "/config", masked), ("PATCH", "/config", masked), ("POST", "/config/check", masked),
            ("PATCH", "/config", """{"postgresql": {"pg_hba": ["host all all all ldap \u003cmasked>"]} }"""),
            ("POST", "/operations", """{"kind": "demote-cluster", "parameters": {"restore_command": "<masked>"}}"""),
        ];
        foreach ((string method, string path, string body) in writes)
        {
            (int status, string text) = await api.SendAsync(method, path, body, Login);
            Assert.Equal(400, status);
            Assert.Contains(SettingMask.Text, text);
        }
        Assert.Equal(before, api.Node.Cluster.State.Config.Json);
    }

    [Fact]
    public async Task Masked_answer_permits_no_conditional_write_during_a_rolling_upgrade()
    {
        await using ApiFixture api = await StartAsync(WithLogin);
        async Task<int> WriteAsync()
        {
            using HttpResponseMessage read = await api.Client.GetAsync("/config");
            return (await api.SendAsync("PATCH", "/config", """{"ttl": 31}""", Login, ("If-Match", read.Headers.ETag!.Tag))).Status;
        }

        Assert.Equal(412, await WriteAsync());
        ClusterState upgraded = api.Node.Cluster.Upgraded().State;
        api.Node.Change(snapshot => snapshot with { State = upgraded });
        Assert.Equal(200, await WriteAsync());
    }

    [Fact]
    public void File_of_a_new_cluster_with_a_mask_is_refused()
    {
        using var files = new ConfigurationFixture();
        string text = ConfigurationFixture.Minimal + "bootstrap: {dcs: {postgresql: {parameters: {archive_command: <masked>}}}}\n";
        Assert.Equal("bootstrap.dcs", Assert.Single(files.Load(text).Problems).Path);
    }

    [Fact]
    public async Task Commands_fail_on_a_mask()
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: WithLogin);
        string url = api.Client.BaseAddress!.ToString();
        Assert.Equal(0, (await FakeApi.RunAsync(["show-config"], url: url)).Code);
        api.Node.Do(new PatchConfig(Secrets, 0));
        (int code, string output, _) = await FakeApi.RunAsync(["show-config"], url: url);
        Assert.Equal(1, code);
        Assert.Contains($"archive_command: {SettingMask.Text}", output);
        (code, output, _) = await FakeApi.RunAsync(["edit-config", "--force", "-s", "ttl=25"], url: url);
        Assert.Equal((1, ""), (code, output));
    }

    [Fact]
    public async Task Revert_keeps_the_password_that_the_history_hides()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        api.Node.Cluster.Upgraded();
        long version = api.Node.Do(new PatchConfig("""{"postgresql": {"own": {"command": "get", "password": "hush"}}}""", 0)).Index;
        api.Node.Do(new PatchConfig("""{"ttl": 25}""", 0));
        Assert.Equal(0, (await FakeApi.RunAsync(["edit-config", "--force", "--revert", $"{version}"], url: $"{api.Client.BaseAddress}")).Code);
        DynamicConfiguration settings = api.Node.Cluster.State.Settings;
        Assert.Equal((20_000, "hush"), (settings.TtlMs, SettingReader.Text(settings.Document.Find("postgresql.own.password"))));
    }

    private static string Masked(string path, string json) =>
        SettingJson.Write(SettingMask.Of(path, SettingJson.Convert(JsonElement.Parse(json))));

    private static async Task<ApiFixture> StartAsync(ApiOptions options)
    {
        ApiFixture api = await ApiFixture.StartAsync(options: options);
        Assert.True(api.Node.Do(new PatchConfig(Secrets, 0)).IsAccepted);
        return api;
    }
}
