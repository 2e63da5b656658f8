using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>What people get wrong in a file, and what they are told.</summary>
public sealed class MistakeTests : IDisposable
{
    private readonly ConfigurationFixture fixture = new();

    public void Dispose() => fixture.Dispose();

    private ConfigurationResult WithPassword(string value) =>
        fixture.Load(
            ConfigurationFixture.Minimal.Replace("superuser: {username: postgres, password: a}",
                $"superuser:\n      username: postgres\n      password: {value}"));

    [Theory]
    [InlineData("!x")]
    [InlineData("!x y")]
    [InlineData("!")]
    [InlineData("&x")]
    [InlineData("*x")]
    [InlineData("@x")]
    [InlineData("%x")]
    [InlineData("`x")]
    [InlineData("|x")]
    [InlineData("{x")]
    [InlineData("[x")]
    [InlineData("a: b")]
    [InlineData("'it's'")]
    [InlineData("0123")]
    [InlineData("1.50")]
    [InlineData("yes")]
    [InlineData("#abc")]
    public void A_password_that_YAML_reads_otherwise_names_key_and_line_and_advises_quotes(string value)
    {
        var problem = Assert.Single(WithPassword(value).Problems);
        Assert.Equal(("postgresql.authentication.superuser.password", 17), (problem.Path, problem.Line));
        Assert.Contains("quote", problem.Message);
        Assert.DoesNotContain("x y", problem.Message);
    }

    [Theory]
    [InlineData("'!x'", 0)]
    [InlineData("\"0123\"", 0)]
    [InlineData("!!str 0123", 0)]
    [InlineData("a!x", 0)]
    [InlineData("1234", 1)]
    [InlineData("a #b", 1)]
    [InlineData("'#b'", 0)]
    public void Other_passwords_are_taken_as_written_and_a_number_gets_a_word(string value, int notices)
    {
        var result = WithPassword(value);
        Assert.Empty(result.Problems);
        Assert.Equal(value.Replace(" #b", "").Split(' ')[^1].Trim('\'', '"'), result.Configuration!.Postgresql!.Superuser.Password);
        Assert.Equal(notices, result.Notices.Count(n => n.Contains("postgresql.authentication.superuser.password in line 17", StringComparison.Ordinal)));
    }

    /// <summary>Whoever explains a setting, or has none, means the comment.</summary>
    [Theory]
    [InlineData("a # b", "a")]
    [InlineData("a  ## b", "a")]
    [InlineData("# none here", null)]
    public void A_comment_after_a_password_is_one(string value, string? password)
    {
        var result = WithPassword(value);
        Assert.Empty(result.Notices);
        Assert.Equal(password, result.Configuration!.Postgresql!.Superuser.Password);
    }

    [Theory]
    [InlineData("postgresql:\n\tlisten: x\n", "postgresql.listen", 2, "tab")]
    [InlineData("postgresql:\n  data_dir: x\n\tlisten: x\n", "postgresql.listen", 3, "tab")]
    [InlineData("postgresql:\n  listen: *:5432\n", "postgresql.listen", 2, "'*...'")]
    [InlineData("a: &a 1\npostgresql:\n  authentication: {superuser: {username: x, password: @y}}\n", "postgresql.authentication.superuser.password", 3,
        "'@...'")]
    [InlineData("a: {b: 1} # c\npostgresql:\n  authentication:\n    superuser: {username: x, password: a #y}\n    replication: {username: x}\n",
        "postgresql.authentication.superuser.password", 4, "comment")]
    [InlineData("raft:\n  partner_addrs:\n    - *a\n", "raft.partner_addrs", 3, "'*...'")]
    public void Other_mistakes_are_named_with_key_and_line_too(string text, string path, int line, string told)
    {
        var problem = Assert.Single(fixture.Load(text).Problems);
        Assert.Equal((path, line), (problem.Path, problem.Line));
        Assert.Contains(told, problem.Message);
    }

    [Theory]
    [InlineData("work_mem", "'postgresql.parameters.work_mem'")]
    [InlineData("max_connections", "'postgresql.parameters.max_connections'")]
    [InlineData("restore_command", "'postgresql.recovery_conf.restore_command'")]
    [InlineData("port", "'postgresql.listen'")]
    [InlineData("data_dri", "'data_dir'")]
    public void A_misplaced_parameter_gets_the_place_where_it_belongs(string key, string hint)
    {
        Assert.Contains(hint, Assert.Single(fixture.Load(ConfigurationFixture.Minimal + $"  {key}: 1\n").Warnings).Message);
        Assert.Contains(hint, Assert.Single(DynamicConfiguration.Validate($$$"""{"postgresql": {"{{{key}}}": 1}}""")).Message);
    }

    [Theory]
    [InlineData("""{"work_mem": "8MB"}""", "'postgresql.parameters'")]
    [InlineData("""{"parameters": {"work_mem": "8MB"}}""", "'postgresql.parameters'")]
    [InlineData("""{"tags": {"nofailover": true}}""", "each node's own file")]
    [InlineData("""{"postgresql": {"ttl": 20}}""", "did you mean 'ttl'?")]
    [InlineData("""{"slots": {"a": {"typ": "physical"}}}""", "'type'")]
    public void A_key_of_a_change_that_nobody_knows_gets_advice(string change, string advice) => Assert.Contains(advice, SettingAdvice.Refusal(change));

    [Theory]
    [InlineData("postgresql.restapi={listen: '*:8008'}", "did you mean 'restapi'?")]
    [InlineData("postgresql.initdb=[data-checksums]", "did you mean 'bootstrap.initdb'?")]
    [InlineData("bootstrap.dcs.work_mem=8MB", "'postgresql.parameters'")]
    [InlineData("restapi.cert=x", "'certfile'")]
    [InlineData("watchdog.path=x", "remove it")]
    [InlineData("restapi.cacert=x", "'restapi.cafile'")]
    [InlineData("postgresql.pg_rewind={username: x}", "'postgresql.authentication.rewind'")]
    [InlineData("postgresql.maximum_lag_on_failover=1", "'bootstrap.dcs.maximum_lag_on_failover'")]
    [InlineData("postgresql.ttl=30", "'bootstrap.dcs.ttl'")]
    [InlineData("postgresql.synchronous_mode=true", "'bootstrap.dcs.synchronous_mode'")]
    [InlineData("postgresql.slots={a: {type: physical}}", "'bootstrap.dcs.slots'")]
    [InlineData("loop_wait=10", "patroni-raft edit-config")]
    [InlineData("bin_dir=/x", "'postgresql.bin_dir'")]
    [InlineData("use_unix_socket=true", "'postgresql.use_unix_socket'")]
    [InlineData("callbacks={on_start: x}", "'postgresql.callbacks'")]
    [InlineData("parameters={work_mem: 8MB}", "'postgresql.parameters'")]
    [InlineData("bootstrap.dcs.parameters={work_mem: 8MB}", "'bootstrap.dcs.postgresql.parameters'")]
    [InlineData("bootstrap.dcs.bin_dir=/x", "'postgresql.bin_dir'")]
    [InlineData("bootstrap.initdb=['encoding: UTF8']", "remove the surrounding quotes")]
    [InlineData("bootstrap.initdb=['--data-checksums']", "without the dashes")]
    [InlineData("bootstrap.dcs.postgresql.basebackup=['max-rate 100M']", "'name: value'")]
    [InlineData("raft.data_dir=data/raft", "outside")]
    [InlineData("raft.data_dir=data", "outside")]
    [InlineData("postgresql.state_dir=./data/../data/agent/", "outside")]
    public void So_does_one_of_a_file(string set, string advice) =>
        Assert.Contains(advice, Assert.Single(fixture.Load(ConfigurationFixture.Minimal, set: [set]).Findings()).Message);

    [Fact]
    public void An_ignored_slot_is_not_said_to_be_accepted()
    {
        var result = fixture.Load(ConfigurationFixture.Minimal, set: ["bootstrap.dcs.slots.feed={type: logical, database: d, plugin: p}"]);
        Assert.Equal("bootstrap.dcs.slots.feed", Assert.Single(result.Warnings).Path);
        Assert.Single(result.Notices, static notice => notice.Contains("slots.feed", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("bootstrap.initdb=[no-sync, {username: postgres}, {pwfile: /x}]", "bootstrap.initdb", "'pwfile'")]
    [InlineData("postgresql.pg_hba=[local all all trust]", "postgresql.pg_hba", "lock the agent out")]
    [InlineData("bootstrap.dcs.postgresql.pg_hba=[host all app all md5]", "bootstrap.dcs.postgresql.pg_hba", "lock the agent out")]
    [InlineData("bootstrap.dcs.postgresql.parameters={ssl: on, ssl_cert_file: /nowhere/server.crt}", "bootstrap.dcs.postgresql.parameters.ssl_cert_file",
        "/nowhere/server.crt")]
    public void What_would_keep_a_new_PostgreSQL_from_its_first_start_is_named_before(string set, string path, string told)
    {
        var node = fixture.Load(ConfigurationFixture.Minimal, set: [set]).Configuration!;
        var problem = Assert.Single(ParameterCheck.OfStart(node));
        Assert.Equal(path, problem.Path);
        Assert.Contains(told, problem.Message);
        Directory.CreateDirectory(node.Postgresql!.DataDirectory);
        File.WriteAllText(Path.Combine(node.Postgresql.DataDirectory, "PG_VERSION"), "15\n");
        Assert.Empty(ParameterCheck.OfStart(node));
    }

    /// <summary>PostgreSQL would not get them, and a reload that failed must not look like one that worked.</summary>
    [Fact]
    public void Access_rules_that_lock_the_agent_out_are_refused_when_a_file_is_read_again()
    {
        NodeConfiguration former = fixture.Load(ConfigurationFixture.Minimal).Configuration!;
        NodeConfiguration locked = fixture.Load(ConfigurationFixture.Minimal, set: ["postgresql.pg_hba=[local all all trust]"]).Configuration!;
        var problem = Assert.Single(ParameterCheck.OfReload(locked, former, DynamicConfiguration.Default));
        Assert.Equal("postgresql.pg_hba", problem.Path);
        Assert.Contains("lock the agent out", problem.Message);
        // What was so before does not prevent other changes.
        Assert.Empty(ParameterCheck.OfReload(locked, locked, DynamicConfiguration.Default));
    }

    [Theory]
    [InlineData("postgresql.basebackup=[verbose, progress, {format: t}]", "'format'")]
    [InlineData("postgresql.basebackup=['format=t', 'max-rate=100M']", "'format'")]
    [InlineData("postgresql.basebackup=['incremental=/backup/backup_manifest', 'max-rate=100M']", "'incremental'")]
    [InlineData("bootstrap.dcs.postgresql.rewind={dry-run: null, debug: null}", "'dry-run'")]
    [InlineData("postgresql.recovery_conf={recovery_target_timeline: latest, recovery_target_xid: 1, restore_command: x}", "recovery_target_xid")]
    [InlineData("bootstrap.dcs.postgresql.recovery_conf={primary_conninfo: x}", "primary_conninfo")]
    public void What_the_agent_decides_is_named_and_nothing_else(string set, string told) =>
        Assert.Contains(told, Assert.Single(fixture.Load(ConfigurationFixture.Minimal, set: [set]).Notices));

    [Theory]
    [InlineData("PATRONI_admin_PASSWORD", "post_bootstrap")]
    [InlineData("PATRONI_admin_OPTIONS", "post_bootstrap")]
    [InlineData("PATRONI_SUPERUSR_PASSWORD", "PATRONI_SUPERUSER_PASSWORD")]
    [InlineData("PATRONI_RAFT_PASWORD", "PATRONI_RAFT_PASSWORD")]
    [InlineData("PATRONI_RAFT_PASS", "PATRONI_RAFT_PASSWORD")]
    [InlineData("PATRONI_TAGS_NOFAILOVER", "--set tags.nofailover=")]
    [InlineData("PATRONI_WATCHDOG_MODE", "'watchdog.mode'")]
    [InlineData("PATRONI_POSTGRESQL_USE_UNIX_SOCKET", "'postgresql.use_unix_socket'")]
    public void A_variable_that_nobody_reads_says_so(string name, string told) =>
        Assert.Contains(told, Assert.Single(fixture.Load(ConfigurationFixture.Minimal, environment: (name, "x")).Notices));

    [Theory]
    [InlineData("PATRONI_SERVICE_HOST")]
    [InlineData("PATRONI_RAFT_PORT_8008_TCP_ADDR")]
    [InlineData("PATRONI_PORT")]
    [InlineData("PATRONI_HOME")]
    public void What_platforms_set_is_not_spoken_of(string name) =>
        Assert.Empty(fixture.Load(ConfigurationFixture.Minimal, environment: (name, "x")).Notices);

    /// <summary>Patroni takes it; only a first start fails, and a clone loses the log.</summary>
    [Fact]
    public void A_log_within_the_data_directory_is_spoken_of_and_refused_before_the_first_start()
    {
        var read = fixture.Load(ConfigurationFixture.Minimal, set: ["log.dir=data/log", "postgresql.bin_dir=/nowhere"]);
        Assert.Contains("log.dir", Assert.Single(read.Notices));
        Assert.Equal(["postgresql.bin_dir", "log.dir"], HostChecks.Check(read.Configuration!).Select(static p => p.Path));
        Directory.CreateDirectory(read.Configuration!.Postgresql!.DataDirectory);
        File.WriteAllText(Path.Combine(read.Configuration.Postgresql.DataDirectory, "PG_VERSION"), "15\n");
        Assert.Equal(["postgresql.bin_dir"], HostChecks.Check(read.Configuration).Select(static p => p.Path));
    }

    [Theory]
    [InlineData("[data-checksums, {encoding: UTF8}]", "--data-checksums --encoding=UTF8")]
    [InlineData("{data-checksums: true, no-locale: false, encoding: UTF8}", "--data-checksums --encoding=UTF8")]
    [InlineData("[{data-checksums: true}, 'encoding=UTF8', {text-search-config: '\"simple\"'}]", "--data-checksums --encoding=UTF8 --text-search-config=simple")]
    public void Options_are_understood_as_people_write_them(string written, string options) =>
        Assert.Equal(options, string.Join(' ', fixture.Load(ConfigurationFixture.Minimal, set: ["bootstrap.initdb=" + written]).Configuration!.Bootstrap.InitDb));

    [Theory]
    [InlineData(true, false, 10_000, 4_000)]
    [InlineData(true, false, 2_000, 2_000)]
    [InlineData(true, true, 2_000, 500)]
    [InlineData(false, false, 10_000, 50)]
    public void PostgreSQL_is_looked_at_often_enough_to_tell_of_a_refused_login_in_five_seconds(bool steady, bool stopped, long loopWaitMs, long expectedMs) =>
        Assert.Equal(expectedMs, ObservationPace.Interval(steady, stopped, loopWaitMs).TotalMilliseconds);
}
