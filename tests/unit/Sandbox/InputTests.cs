using System.Text;
using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Dispatch;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Sandbox.Cluster;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Sandbox;

/// <summary>The sandbox's options and configuration file. Invalid input is refused before a cluster starts.</summary>
public sealed class InputTests : IDisposable
{
    private readonly string file = Path.GetTempFileName();

    public void Dispose() => File.Delete(file);

    [Theory]
    [InlineData("--only crash", "'crash' is not a fault")]
    [InlineData("--schedule freeze,", "'' is not a fault")]
    [InlineData("--schedule freeze:1s", "'1s' is not a number")]
    [InlineData("--schedule freeze:1:999999", "'999999' is not a number")]
    [InlineData("--schedule freeze:1:2:3", "FAULT[:DELAY[:DURATION]]")]
    [InlineData("--schedule switchover:1:2", "single event")]
    [InlineData("--schedule freeze --seed 1", "cannot be combined with --seed")]
    [InlineData("--schedule freeze --add lost-ack", "cannot be combined with --add")]
    [InlineData("--add lost", "'lost' is not a fault")]
    [InlineData("--port 0", "from 1 to 65535")]
    [InlineData("--port 65536", "from 1 to 65535")]
    [InlineData("--listen 0", "not an IP address")]
    [InlineData("--listen 127.0.0.1:5432", "--port for the port")]
    [InlineData("--listen [::1]:5432", "--port for the port")]
    [InlineData("--runs 0", "at least 1")]
    [InlineData("--seed -1", "'--seed'")]
    [InlineData("--faults 1001", "at most 1000")]
    [InlineData("--once", "needs a command")]
    [InlineData("--rnus 3", "No such option: --rnus")]
    [InlineData("--rnus 3 -- true", "No such option: --rnus")]
    [InlineData("true", "Put '--' before")]
    [InlineData("--runs 1 --", "is missing")]
    [InlineData("-- ./no-such-program --help", "does not exist")]
    [InlineData("-- no-such-program -c x", "not found in PATH")]
    [InlineData("-c dcs.yml", "Use --config")]
    [InlineData("--config /nonexistent/dcs.yml", "does not exist")]
    [InlineData("--bin-dir /nonexistent", "--bin-dir")]
    [InlineData("--json /dev/null/report.json", "Cannot write")]
    public async Task Invalid_arguments_exit_with_2(string arguments, string reason)
    {
        using StringWriter output = new(), error = new();
        int code = await CommandLine.RunAsync(["sandbox", .. arguments.Split(' ')], new(TextReader.Null, output, error, false), ProgramName.Product);
        Assert.Equal((2, ""), (code, output.ToString()));
        Assert.Contains(reason, error.ToString());
    }

    [Theory]
    [InlineData("utf-8", "ttl: 7\r\nsynchronous_mode: on\r\n")]
    [InlineData("utf-16", "ttl: 7\r\nsynchronous_mode: true\r\npostgresql:\r\n")]
    [InlineData("utf-8", """{"ttl": 7, "synchronous_mode": "quorum"}""")]
    [InlineData("utf-8", "scope: main\nbootstrap:\n  dcs: {ttl: 7, synchronous_mode: on}\n")]
    public void Configuration_is_read_with_a_byte_order_mark_and_in_each_form(string encoding, string text)
    {
        File.WriteAllText(file, text, Encoding.GetEncoding(encoding));
        SandboxSettings settings = SandboxSettings.Read(file);
        Assert.Equal((TimeSpan.FromSeconds(7), true, true), (settings.Ttl, settings.IsSynchronous, settings.Dynamic.Postgresql.UsePgRewind));
    }

    [Fact]
    public void Primary_port_is_on_loopback_by_default() =>
        Assert.Equal("127.0.0.1:6543", $"{ClientAccess.Parse(null, 6543, null).Address}");

    [Theory]
    [InlineData("")]
    [InlineData("p@ss;word")]
    public void Password_that_would_break_a_URL_is_refused(string password) =>
        Assert.Equal(2, Assert.Throws<CliException>(() => ClientAccess.Parse(null, null, password)).ExitCode);

    [Fact]
    public void Production_sizes_are_reduced_and_labels_are_ignored()
    {
        File.WriteAllText(file, "{pg_cluster: x, postgresql: {parameters: {shared_buffers: 32GB, huge_pages: on, wal_buffers: 64, work_mem: 1GB}}}");
        SandboxSettings settings = SandboxSettings.Read(file);
        var parameters = settings.Dynamic.Postgresql.Parameters;
        Assert.Equal(["128MB", "try", "64", "1GB"], new[] { "shared_buffers", "huge_pages", "wal_buffers", "work_mem" }.Select(name => parameters[name]));
        Assert.Collection(settings.Notes, note => Assert.Contains("pg_cluster", note), note => Assert.Contains("shared_buffers from 32GB", note));
    }

    [Theory]
    [InlineData("ttl: soon", "ttl")]
    [InlineData("synchronus_mode: on", "synchronus_mode")]
    [InlineData("scope: main", "bootstrap.dcs")]
    [InlineData("{synchronous_mode: on, synchronous_mode_strict: true, synchronous_node_count: 3}", "synchronous_node_count")]
    public void Invalid_configuration_names_the_key(string text, string key)
    {
        File.WriteAllText(file, text);
        CliException error = Assert.Throws<CliException>(() => SandboxSettings.Read(file));
        Assert.Equal(2, error.ExitCode);
        Assert.Contains(key, error.Message);
    }

    [Fact]
    public void Settings_that_reach_other_systems_are_omitted()
    {
        File.WriteAllText(file, """
            standby_cluster: {host: production, port: 5432}
            postgresql:
              callbacks: {on_start: /production/notify}
              recovery_conf: {restore_command: production}
              parameters: {Archive_Command: production, log_directory: /production, work_mem: 8MB}
              parameters_primary: {archive_command: production}
            """);
        SandboxSettings settings = SandboxSettings.Read(file);
        Assert.DoesNotContain("production", SettingJson.Write(settings.Dynamic.Document));
        Assert.Equal(6, settings.Omitted.Count);
        Assert.Equal("8MB", settings.Dynamic.Postgresql.Parameters["work_mem"]);
    }
}
