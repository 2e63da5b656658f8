using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Api;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.Api;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The first node answers over HTTP, and the members advertise addresses that the command cannot use.</summary>
public sealed class MemberAccessTests : IAsyncLifetime
{
    private const string Blame = "does not respond|does not answer|no response|voters respond|No Raft leader|is not alive"
        + "|did not report|remove (it|the member)|join --replace|(?m:^failed)";

    private readonly string directory = Directory.CreateTempSubdirectory("access-").FullName;
    private readonly List<ApiHost> members = [];
    private ApiFixture entry = null!;

    public async Task InitializeAsync()
    {
        using var authority = new Authority();
        using X509Certificate2 certificate = authority.Issue("server", isServer: true);
        await File.WriteAllTextAsync(PathOf("server.crt"), certificate.ExportCertificatePem());
        await File.WriteAllTextAsync(PathOf("server.key"), certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem());
        await File.WriteAllTextAsync(PathOf("ca.crt"), authority.Certificate.ExportCertificatePem());
        ApiOptions options = ApiFixture.Options with { Authentication = new("admin", "secret") };
        entry = await ApiFixture.StartAsync(options: options);
        options = options with { Tls = new(PathOf("server.crt"), PathOf("server.key"), null, null, ClientVerification.None) };
        for (int i = 0; i < 3; i++)
            members.Add(await ApiHost.StartAsync(i == 0 ? entry.Node : RecordedCluster.Node(i), options, NullLoggerFactory.Instance));
        Advertise(node => $"https://127.0.0.1:{members[node].Port}");
    }

    public async Task DisposeAsync()
    {
        foreach (ApiHost member in members) await member.DisposeAsync();
        await entry.DisposeAsync();
        Directory.Delete(directory, recursive: true);
    }

    [Theory]
    [InlineData("doctor")]
    [InlineData("check replication_slots")]
    [InlineData("check node_is_alive --member node1")]
    [InlineData("check node_is_pending_restart --member node1")]
    [InlineData("slots")]
    [InlineData("secrets")]
    [InlineData("version lab")]
    [InlineData("switchover --check")]
    [InlineData("dr status")]
    [InlineData("raft status")]
    [InlineData("restart-agent node1")]
    public async Task Without_the_CA_a_command_names_that_cause_and_blames_no_member(string command)
    {
        string printed = (await RunAsync(command)).Printed;
        Assert.Contains("is not trusted. Set ctl.cacert", printed);
        Assert.DoesNotMatch(Blame, printed);
    }

    [Fact]
    public async Task Doctor_fails_for_a_wrong_password_but_not_for_a_missing_one()
    {
        string trust = $"ctl:\n  cacert: {PathOf("ca.crt")}\n";
        (int code, string printed) = await RunAsync("doctor", trust);
        Assert.Matches("warning +agent +node0, node1, node2: not checked, because this command has no credentials", printed);
        Assert.DoesNotMatch(Blame, printed);
        Assert.Equal(0, code);

        (code, printed) = await RunAsync("doctor", trust + "  authentication: {username: admin, password: wrong}\n");
        Assert.Matches("failed +cluster .*not authenticated", printed);
        Assert.DoesNotContain("voters respond", printed);
        Assert.Equal(1, code);
    }

    [Fact]
    public async Task Members_that_are_down_are_still_reported_as_down()
    {
        Advertise(static _ => "http://127.0.0.1:1");
        Assert.Contains("only 0 of 3 voters respond", (await RunAsync("doctor")).Printed);
        Assert.Equal(2, (await RunAsync("check node_is_alive --member node1")).Code);
        Assert.Contains("refused the connection", (await RunAsync("check replication_slots")).Printed);
    }

    [Fact]
    public async Task Configuration_whose_address_leads_to_another_cluster_is_refused()
    {
        await File.WriteAllTextAsync(PathOf("other.yml"), $"scope: other\nrestapi: {{connect_address: '127.0.0.1:{entry.Host.Port}'}}\n");
        (int code, _, string error) = await FakeApi.RunAsync(["reinit", "node1", "--force", "-c", PathOf("other.yml")]);
        Assert.Contains("has reached node0 of cluster lab", error);
        Assert.Equal(1, code);
    }

    private string PathOf(string file) => Path.Combine(directory, file);

    private void Advertise(Func<int, string> urlOf)
    {
        for (int i = 0; i < 3; i++)
        {
            string url = urlOf(i);
            entry.Node.Do(new RegisterPeer(new(RecordedCluster.Name(i), $"127.0.0.1:740{i}", url, PeerKind.Data)));
            entry.Node.Do(new TouchMember(RecordedCluster.Name(i), RecordedCluster.Report(i) with { ApiUrl = $"{url}/patroni" }));
        }
    }

    private async Task<(int Code, string Printed)> RunAsync(string command, string sections = "")
    {
        await File.WriteAllTextAsync(PathOf("ctl.yml"), $"scope: lab\n{sections}");
        (int code, string output, string error) =
            await FakeApi.RunAsync([.. command.Split(' '), "-c", PathOf("ctl.yml")], url: $"http://127.0.0.1:{entry.Host.Port}");
        return (code, output + error);
    }
}
