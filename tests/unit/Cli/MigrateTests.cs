using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Migration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.UnitTests.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>
/// <c>migrate</c>: Patroni's file with another store, and what becomes of its settings. What a cluster makes of it: <c>MigrationTests</c> of tests/integration.
/// </summary>
public sealed class MigrateTests : IDisposable
{
    private const string Before = """
        # Sales, node 1
        scope: sales
        name: node1

        """;

    private const string After = """

        # Health checks
        restapi:
          listen: 0.0.0.0:8008   # all of them
          connect_address: 10.0.0.1:8008

        postgresql:
          listen: 10.0.0.1:5432
          connect_address: 10.0.0.1:5432
          data_dir: /data
          authentication:
            superuser: {username: postgres, password: 'a#b'}
            replication: {username: replicator, password: b}

        """;

    private readonly ConfigurationFixture fixture = new();

    public static TheoryData<string, string> Stores => new()
    {
        { "etcd", "etcd:\n  # all three\n  hosts: a:2379,b:2379\n" },
        { "etcd3", "etcd3:\n  hosts:\n  - a:2379\n  - b:2379\n  protocol: https\n" },
        { "consul", "consul: {host: a, register_service: true}\n" },
        { "zookeeper", "zookeeper:\n  hosts: ['a:2181']\n" },
        { "exhibitor", "exhibitor:\n  hosts: [a]\n  port: 8181\n" },
        { "kubernetes", "kubernetes:\n  labels: {application: patroni}\n" },
    };

    public void Dispose() => fixture.Dispose();

    [Theory]
    [MemberData(nameof(Stores))]
    public void Only_the_section_of_the_store_changes(string store, string section)
    {
        SettingMap old = Read(Before + section + After);
        string text = Exchange(Before + section + After, old, ["10.0.0.2", "10.0.0.3"]);
        Assert.Equal($"""
            {Before}# The Raft group. Use the same password on all nodes.
            raft:
              data_dir: /var/lib/patroni-raft/main/raft
              partner_addrs:
              - 10.0.0.2:7008
              - 10.0.0.3:7008
              password: only-for-this-test-and-long-enough
              self_addr: 10.0.0.1:7008
            {After}
            """.ReplaceLineEndings("\n"), text);
        ConfigurationResult read = fixture.Load(text);
        Assert.Empty(read.Problems);
        MigrationReport report = MigrationReport.OfFile(old, Read(text), read.Problems, read.Notices);
        Assert.NotEmpty(report.Lost);
        Assert.All(report.Lost, path => Assert.StartsWith(store + ".", path));
        Assert.Equal((0, 0), (report.Refused.Count, report.Changed.Count));
        Assert.Equal(["scope", "name", "restapi.listen", "restapi.connect_address", "postgresql.listen", "postgresql.connect_address", "postgresql.data_dir",
            "postgresql.authentication.superuser.username", "postgresql.authentication.superuser.password",
            "postgresql.authentication.replication.username", "postgresql.authentication.replication.password"], report.Unaffected);
    }

    /// <summary>Text that cannot be edited in place is written anew, with the same settings.</summary>
    [Theory]
    [InlineData("""{"scope": "s", "etcd": {"host": "a"}, "restapi": {"listen": "10.0.0.1:8008"}, "ttl": "030"}""")]
    [InlineData("scope: s\netcd:\n  host: &there 10.0.0.1\nrestapi:\n  listen: 10.0.0.1:8008\nlog: {dir: *there}\n")]
    [InlineData("<<: {scope: s, etcd: {host: a}}\nrestapi: {listen: 10.0.0.1:8008}\n")]
    [InlineData("scope: s\nrestapi: {listen: 10.0.0.1:8008}")]
    [InlineData("etcd: {host: a}\nscope: s\nconsul:\n  host: a\n# last\nrestapi: {listen: 10.0.0.1:8008}")]
    public void No_other_setting_changes_whatever_the_form(string text)
    {
        SettingMap old = Read(text), written = Read(Exchange(text, old, []));
        Assert.Equal("10.0.0.1:7008", SettingReader.Text(written.Find("raft.self_addr")));
        foreach (SettingEntry entry in old.Entries.Where(entry => !StoreExchange.StoresOf(old).Contains(entry.Key)))
            Assert.Equal(SettingJson.Write(entry.Value), SettingJson.Write(written[entry.Key]!));
        Assert.Equal(old.Entries.Length - StoreExchange.StoresOf(old).Count + 1, written.Entries.Length);
    }

    [Fact]
    public void Of_Patronis_own_Raft_addresses_and_password_go_on_and_its_log_does_not()
    {
        string text = Before
            + "raft:\n  self_addr: 10.0.0.1:2222\n  partner_addrs: [10.0.0.2:2222]\n  data_dir: /var/lib/patroni\n  password: of-old-and-long-enough-for-this\n"
            + After;
        SettingMap old = Read(text);
        SettingMap written = Read(StoreExchange.Exchange(text, old, StoreExchange.SectionOf(old, SettingMap.Empty, null, "/new")));
        Assert.Equal(("10.0.0.1:2222", "/new", "of-old-and-long-enough-for-this"),
            (SettingReader.Text(written.Find("raft.self_addr")), SettingReader.Text(written.Find("raft.data_dir")),
                SettingReader.Text(written.Find("raft.password"))));
        Assert.Equal(["10.0.0.2:2222"], SettingReader.Texts(written.Find("raft.partner_addrs"))!);
        Assert.Equal(["raft.data_dir"], MigrationReport.OfFile(old, written, [], []).Lost);
    }

    [Fact]
    public void Nodes_that_share_a_host_are_left_to_people()
    {
        SettingMap old = Read(Before + After);
        string text = Exchange(Before + After, old, ["10.0.0.1", "10.0.0.2"]);
        Assert.Contains(fixture.Load(text).Problems,
            problem => problem.Path == "raft.partner_addrs" && problem.Message.Contains("FIXME", StringComparison.Ordinal));
    }

    [Fact]
    public void The_dynamic_configuration_is_judged_as_the_cluster_will()
    {
        MigrationReport report = MigrationReport.OfDynamic(Read("""
            loop_wait: 10
            retry_timeout: 10
            pause: true
            maximum_lag_on_failover: much
            synchronous_mode: maybe
            postgresql: {use_slots: true, pg_hba_witness: [local all all peer], parameters: {port: 1, work_mem: 8MB}}
            """));
        Assert.Contains("synchronous_mode", Assert.Single(report.Refused));
        Assert.Contains(report.Changed, static line => line.Contains("pg_hba_witness", StringComparison.Ordinal));
        Assert.Contains(report.Changed, static line => line.Contains("maximum_lag_on_failover", StringComparison.Ordinal));
        Assert.Contains(report.Changed, static line => line.Contains(": pause ", StringComparison.Ordinal));
        Assert.Contains(report.Changed, static line => line.Contains(": ttl is not set: the default is 10 s instead of Patroni's 30 s", StringComparison.Ordinal));
        Assert.Equal(["loop_wait", "retry_timeout", "postgresql.use_slots"], report.Unaffected.Take(3).Select(static path => path[(path.IndexOf('.') + 1)..]));
        Assert.DoesNotContain(report.Unaffected,
            static path => path.Contains("pg_hba_witness", StringComparison.Ordinal) || path.EndsWith("pause", StringComparison.Ordinal));
    }

    [Fact]
    public async Task What_is_refused_is_an_exit_code_and_no_file_is_ever_replaced()
    {
        await using var api = await FakeApi.StartAsync();
        api.Answers["GET /cluster"] = (200,
            """{"scope": "sales", "members": [{"name": "node1", "role": "leader", "api_url": "http://10.0.0.1:8008/patroni"}, {"name": "node2", "role": "replica", "api_url": "http://[fd00::2]:8008/patroni"}]}""");
        string old = fixture.Write(Before + "etcd: {host: a}\ncitus: {group: 0, database: x}\n" + After, "old.yml"),
            target = Path.Combine(fixture.Directory, "new.yml");
        string before = await File.ReadAllTextAsync(old);
        (int code, string output, string error) = await api.RunAsync($"migrate --check {old} --output {target}");
        Assert.Equal(1, code);
        Assert.Contains("citus", output[output.IndexOf("Refused", StringComparison.Ordinal)..output.IndexOf("Removed", StringComparison.Ordinal)]);
        Assert.Contains("must be corrected", error);
        SettingMap written = Read(await File.ReadAllTextAsync(target));
        Assert.Equal(["[fd00::2]:7008"], SettingReader.Texts(written.Find("raft.partner_addrs"))!);
        Assert.Equal("/var/lib/patroni-raft/new/raft", SettingReader.Text(written.Find("raft.data_dir")));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(target));

        await File.WriteAllTextAsync(target, "mine");
        (code, _, error) = await api.RunAsync($"migrate --check {old} --output {target}");
        Assert.Equal(1, code);
        Assert.Contains("exists", error);
        Assert.Equal(("mine", before), (await File.ReadAllTextAsync(target), await File.ReadAllTextAsync(old)));
    }

    /// <summary>A script that moves an address for 'master' alone would do nothing at the next failover.</summary>
    [Theory]
    [InlineData("3.3.2", true)]
    [InlineData("4.0.0", false)]
    public async Task Callbacks_are_told_another_word_than_by_Patroni_before_version_4(string version, bool isSaid)
    {
        await using var api = await FakeApi.StartAsync();
        api.Answers["GET /patroni"] = (200, $$$"""{"state": "running", "patroni": {"version": "{{{version}}}", "scope": "sales"}}""");
        api.Answers["GET /cluster"] = (200, """{"scope": "sales", "members": []}""");
        api.Answers["GET /config"] = (200, """{"postgresql": {"callbacks": {"on_start": "/bin/true"}}}""");
        string old = fixture.Write(Before + "etcd: {host: a}\n" + After + "  callbacks: {on_role_change: /bin/true}\n", "old.yml");
        (_, string output, _) = await api.RunAsync($"migrate --check {old} -o {fixture.Directory}/new.yml");
        Assert.Equal(isSaid, output.Contains("  postgresql.callbacks.on_role_change receives the role 'primary'", StringComparison.Ordinal));
        Assert.Equal(isSaid, output.Contains("  dynamic configuration: postgresql.callbacks.on_start receives the role 'primary'", StringComparison.Ordinal));
    }

    /// <summary>By some stores clients find the primary, and miss them when it moves.</summary>
    [Theory]
    [InlineData("consul: {register_service: false}", "consul.register_service", false)]
    [InlineData("consul: {register_service: on}", "consul.register_service", true)]
    [InlineData("kubernetes: {role_label: role}", "kubernetes.role_label", true)]
    [InlineData("kubernetes: {}", "kubernetes.role_label", true)]
    public void What_a_store_did_for_clients_is_said(string section, string path, bool isSaid)
    {
        SettingMap old = Read(section);
        string lost = Assert.Single(MigrationReport.OfFile(old, SettingMap.Empty, [], []).Lost);
        Assert.Equal((true, isSaid), (lost.StartsWith(path, StringComparison.Ordinal), lost.Length > path.Length));
    }

    /// <summary>The agent runs in another unit than Patroni, and would take the cluster over without a password.</summary>
    [Fact]
    public void Settings_in_variables_are_not_forgotten()
    {
        SettingMap old = Read(
            "postgresql: {authentication: {superuser: {username: postgres}, replication: {username: r, password: b}, rewind: {username: w}}}");
        Dictionary<string, string> variables = new()
        { ["PATRONI_SUPERUSER_PASSWORD"] = "a", ["PATRONI_RAFT_PASSWORD"] = "b", ["PATRONI_ETCD3_HOSTS"] = "c", ["PATRONI_NAME"] = "" };
        string[] notes = [.. VariableNotes.Of(old, variables)];
        Assert.Equal(2, notes.Length);
        Assert.Contains(": PATRONI_SUPERUSER_PASSWORD. ", notes[0]);
        Assert.Contains("PATRONI_REWIND_PASSWORD", notes[1]);
    }

    /// <summary>Where all of Patroni's settings are variables.</summary>
    [Fact]
    public void A_file_without_settings_gets_the_section_alone()
    {
        SettingMap environment = EnvironmentVariables.Read(new Dictionary<string, string> { ["PATRONI_RESTAPI_CONNECT_ADDRESS"] = "10.0.0.1:8008" },
            new List<ConfigurationProblem>(), new List<string>());
        SettingMap none = Read("{}"), written = Read(StoreExchange.Exchange("{}", none, StoreExchange.SectionOf(none, environment, [], "/new")));
        Assert.Equal(("raft", "10.0.0.1:7008"), (Assert.Single(written.Entries).Key, SettingReader.Text(written.Find("raft.self_addr"))));
    }

    /// <summary>For all other verbs <c>--dcs</c> is an address.</summary>
    [Fact]
    public async Task The_dynamic_configuration_comes_from_a_file_when_one_is_named()
    {
        await using var api = await FakeApi.StartAsync();
        string old = fixture.Write(Before + "citus: {group: 0}\n" + After, "old.yml"),
            dynamic = fixture.Write("ttl: 30\npostgresql: {pg_hab: [local all all peer]}\n", "dynamic.yml");
        (int code, string output, _) = await api.RunAsync($"migrate --check {old} --dcs {dynamic} -o {fixture.Directory}/new.yml");
        Assert.Equal(1, code);
        Assert.Contains($"{dynamic}:2: postgresql.pg_hab", output);
    }

    /// <summary>Neither may a voter forget its votes while the group goes on, nor a PostgreSQL run on that nobody would end.</summary>
    [Fact]
    public async Task Who_leaves_is_needed_by_nobody_any_more()
    {
        await using var api = await FakeApi.StartAsync();
        using var partner = new TcpListener(IPAddress.Loopback, 0);
        partner.Start();
        string data = Directory.CreateDirectory(Path.Combine(fixture.Directory, "data")).FullName,
            log = Directory.CreateDirectory(Path.Combine(fixture.Directory, "log")).FullName;
        string mark = Path.Combine(data, DataIncarnation.FileName);
        await File.WriteAllTextAsync(mark, "");
        string file = fixture.Write($$"""
            scope: sales
            name: node1
            raft: {self_addr: "127.0.0.1:7008", partner_addrs: ["{{partner.LocalEndpoint}}"], data_dir: {{log}}, password: only-for-this-test-and-long-enough}
            restapi: {listen: "{{new Uri(api.Url).Authority}}"}
            postgresql:
              listen: 127.0.0.1:5432
              data_dir: {{data}}
              authentication:
                superuser: {username: postgres, password: a}
                replication: {username: replicator, password: b}
            """, "node1.yml");
        // A program of this name in the directory belongs to the instance.
        string postgres = Path.Combine(fixture.Directory, "postgres");
        TestPrograms.Copy("/bin/sleep", postgres);
        using var server = Process.Start(new ProcessStartInfo(postgres, "600") { WorkingDirectory = data })!;
        try
        {
            Assert.Equal((1, true, true), await LeaveAsync());
            partner.Stop();
            // An agent of this product answers, of another node maybe: it does not look after this one.
            Assert.Equal((1, true, true), await LeaveAsync());
            api.Answers["GET /patroni"] = (200, """{"state": "running", "role": "master", "patroni": {"version": "3.0.2", "scope": "sales"}}""");
            Assert.Equal((0, false, false), await LeaveAsync());
            Assert.False(server.HasExited);
        }
        finally
        {
            server.Kill();
        }

        async Task<(int Code, bool HasMark, bool HasLog)> LeaveAsync()
        {
            (int code, _, _) = await api.RunAsync($"migrate --leave {file}");
            return (code, File.Exists(mark), Directory.Exists(log));
        }
    }

    private static SettingMap Read(string text)
    {
        var problems = new List<ConfigurationProblem>();
        SettingMap? read = ConfigurationFiles.Parse(text, "test", problems);
        Assert.Empty(problems);
        return read!;
    }

    private static string Exchange(string text, SettingMap old, string[] others)
    {
        SettingMap environment = EnvironmentVariables.Read(new Dictionary<string, string> { ["PATRONI_RAFT_PASSWORD"] = "only-for-this-test-and-long-enough" },
            new List<ConfigurationProblem>(), new List<string>());
        return StoreExchange.Exchange(text, old, StoreExchange.SectionOf(old, environment, others, "/var/lib/patroni-raft/main/raft"));
    }
}
