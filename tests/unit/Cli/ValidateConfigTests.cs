using System.Net;
using System.Net.Sockets;
using Patroni.Raft.UnitTests.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary><c>--validate-config</c> with Patroni's options; a witness needs no PostgreSQL on the machine.</summary>
public sealed class ValidateConfigTests : IDisposable
{
    private readonly ConfigurationFixture fixture = new();

    public void Dispose() => fixture.Dispose();

    [Fact]
    public async Task Agent_reads_the_file_of_the_config_file_option() =>
        Assert.Equal(0, (await FakeApi.RunAsync(["witness", "-c", Write(1), "--validate-config", "-i"])).Code);

    [Fact]
    public async Task A_port_in_use_is_a_mistake_unless_it_is_ignored_or_the_node_itself_runs()
    {
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();
        string file = Write(((IPEndPoint)other.LocalEndpoint).Port);
        (int code, _, string error) = await FakeApi.RunAsync(["witness", file, "--validate-config"]);
        Assert.Equal(1, code);
        Assert.Contains("restapi.listen", error);
        Assert.Equal(0, (await FakeApi.RunAsync(["witness", file, "--validate-config", "-i"])).Code);

        string directory = Directory.CreateDirectory(Path.Combine(fixture.Directory, "raft")).FullName;
        using (new FileStream(Path.Combine(directory, "lock"), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None))
            Assert.Equal(0, (await FakeApi.RunAsync(["witness", file, "--validate-config"])).Code);
        Assert.Equal(1, (await FakeApi.RunAsync(["witness", file, "--validate-config"])).Code);
    }

    [Fact]
    public async Task Print_shows_the_merged_configuration_without_its_secrets()
    {
        (int code, string output, _) = await FakeApi.RunAsync(["witness", Write(1), "--validate-config", "-i", "-p", "--set", "tags.zone=b"]);
        Assert.Equal(0, code);
        Assert.Contains("tags:\n  zone: b\n", output);
        Assert.Contains("password: '***'\n", output);
        Assert.DoesNotContain("top-secret", output);
    }

    /// <summary>What the user named himself, headers, and passwords in the middle of a text.</summary>
    [Theory]
    [InlineData("bootstrap.archive={command: 'PGPASSWORD=top-secret restore --token=top-secret', token: top-secret, s3-key: top-secret, bucket: shown}")]
    [InlineData("restapi.http_extra_headers={Authorization: top-secret}")]
    [InlineData("tags.shown=postgres://u:top-secret@h/shown")]
    [InlineData("postgresql.pg_hba=['host all all shown ldap ldapbindpasswd=\"top-secret\"']")]
    [InlineData("postgresql.parameters={password_encryption: shown}")]
    public async Task Print_hides_secrets_that_no_schema_knows(string set)
    {
        (int code, string output, _) = await FakeApi.RunAsync(["witness", Write(1), "--validate-config", "-i", "-p", "--set", set, "--set", "tags.zone=shown"]);
        Assert.Equal(0, code);
        Assert.DoesNotContain("top-secret", output);
        Assert.Equal(set.Contains("shown") ? 2 : 1, output.Split("shown").Length - 1 - (set.Contains("tags.shown") ? 1 : 0));
    }

    private string Write(int port) => fixture.Write($$$"""
        scope: s
        name: w
        restapi: {listen: "127.0.0.1:{{{port}}}", authentication: {username: u, password: top-secret}}
        raft: {self_addr: "127.0.0.1:7011", data_dir: {{{fixture.Directory}}}/raft, password: top-secret-and-long}
        """);
}
