using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Failsafe;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Routing;
using Patroni.Raft.Linux;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.Cli;
using Patroni.Raft.UnitTests.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>A node without restapi.authentication, verify_client and allowlist.</summary>
public sealed class DefaultAccessTests : IDisposable
{
    private const string Secret = """{"postgresql": {"parameters": {"app.salt": "hush"}}}""";

    /// <summary>To this node, the test process is neither root nor the agent's user.</summary>
    private static readonly ApiOptions OfAnotherUser = ApiFixture.Options with { LocalWriters = [LocalClient.OwnUser + 1] };

    private readonly ConfigurationFixture files = new();
    private readonly Authority authority = new();

    public void Dispose()
    {
        files.Dispose();
        authority.Dispose();
    }

    [Fact]
    public async Task Another_user_cannot_write_and_reads_masks()
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: OfAnotherUser);
        api.Node.Do(new PatchConfig(Secret, 0));
        long index = api.Node.Cluster.Index;
        foreach (ApiRoute route in RouteTable.All.Where(static route => route.Access is RouteAccess.Operator or RouteAccess.RaftGroup))
        {
            (int status, string text) = await api.SendAsync(route.Methods[0], route.Path, "{}");
            Assert.Equal((route.Path, 401), (route.Path, status));
            foreach (string setting in (string[])["authentication", "verify_client", "allowlist"]) Assert.Contains($"restapi.{setting}", text);
        }
        Assert.Equal(index, api.Node.Cluster.Index);
        Assert.DoesNotContain("hush", (await api.SendAsync("GET", "/config")).Text);
    }

    [Theory]
    [InlineData(true, true, 200)]
    [InlineData(true, false, 401)]
    [InlineData(false, true, 401)]
    public async Task Trusted_local_script_needs_no_credentials_outside_the_Raft_group(bool isTrusted, bool isOwnUser, int expected)
    {
        ApiOptions options = (isOwnUser ? ApiFixture.Options : OfAnotherUser) with
        {
            Authentication = new("admin", "secret"),
            TrustsLocalUsers = isTrusted,
        };
        await using ApiFixture api = await ApiFixture.StartAsync(options: options);
        Assert.Equal(expected, (await api.SendAsync("PATCH", "/config", Secret)).Status);
        Assert.Equal(401, (await api.SendAsync("PATCH", "/config", Secret, ("Authorization", "Basic d3Jvbmc6d3Jvbmc="))).Status);
        Assert.Equal(401, (await api.SendAsync("PATCH", "/config", Secret, ("Origin", $"{api.Client.BaseAddress}".TrimEnd('/')))).Status);
        Assert.Equal(401, (await api.SendAsync("POST", "/raft/tokens", "{}")).Status);
    }

    [Theory]
    [InlineData(AddressFamily.InterNetwork)]
    [InlineData(AddressFamily.InterNetworkV6)]
    public async Task Only_an_open_connection_of_this_machine_has_a_user(AddressFamily family)
    {
        if (family == AddressFamily.InterNetworkV6 && !Socket.OSSupportsIPv6) return;
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new Socket(family, SocketType.Stream, ProtocolType.Tcp);
        if (family == AddressFamily.InterNetworkV6) client.DualMode = true;
        await client.ConnectAsync(listener.LocalEndpoint);
        using Socket accepted = await listener.AcceptSocketAsync();
        (IPEndPoint from, IPEndPoint to) = ((IPEndPoint)accepted.RemoteEndPoint!, (IPEndPoint)accepted.LocalEndPoint!);
        Assert.Equal(LocalClient.OwnUser, LocalClient.UserOf(from, to));
        Assert.Equal(LocalClient.OwnUser, LocalClient.UserOf(new(from.Address.MapToIPv6(), from.Port), new(to.Address.MapToIPv6(), to.Port)));
        Assert.Null(LocalClient.UserOf(new(IPAddress.Parse("127.0.0.2"), from.Port), to));
        // The kernel lists a closed socket as root's, while its request may still be waiting.
        client.Close();
        Assert.Null(LocalClient.UserOf(from, to));
    }

    [Theory]
    [InlineData(false, true)]
    [InlineData(false, false)]
    [InlineData(true, true)]
    [InlineData(true, false)]
    public async Task Command_line_signs_with_the_secret_of_its_member(bool usesTls, bool isMember)
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: OfAnotherUser with { HasClusterSecret = !usesTls });
        api.Node.Do(new PatchConfig(Secret, 0));
        using Authority stranger = new(), intermediate = new(authority);
        string protection = $"password: {(isMember ? "the secret of the nodes" : "the secret of others")}";
        if (usesTls)
        {
            api.Node.RequestKey = KeyOf("node0", authority);
            KeyOf("node1", isMember ? intermediate : stranger);
            protection = "tls: {certfile: node1.crt, keyfile: node1.key, cafile: ca.crt}".Replace("file: ", $"file: {files.Directory}/");
        }
        string file = files.Write($"scope: lab\nraft:\n  {protection}\n");
        Task<(int Code, string Output, string Error)> RunAsync(params string[] command) =>
            FakeApi.RunAsync([.. command, "-c", file], url: $"{api.Client.BaseAddress}");

        Assert.Equal(isMember, (await RunAsync("show-config")).Output.Contains("hush", StringComparison.Ordinal));
        Assert.Equal(0, (await RunAsync("events")).Code);
        api.Node.Do(new PatchConfig("""{"postgresql": null}""", 0));
        // The recorded members have addresses at which nothing listens.
        foreach (Member member in api.Node.Cluster.State.Members.Values)
            api.Node.Do(new TouchMember(member.Name, member.Report with { ApiUrl = $"{api.Client.BaseAddress}patroni" }));
        Assert.Equal(isMember ? 0 : 1, (await RunAsync("edit-config", "--force", "-s", "ttl=25")).Code);
        Assert.Equal(isMember ? 25_000 : 20_000, api.Node.Cluster.State.Settings.TtlMs);
    }

    [Fact]
    public void Certificate_signs_one_request()
    {
        RequestKey sender = KeyOf("node0", authority), receiver = KeyOf("node1", authority);
        string signature = sender.Sign("nonce", "PATCH", "/config", "{}"u8);
        Assert.True(receiver.Verify(signature, "PATCH", "/config", "{}"u8));
        Assert.False(receiver.Verify(signature, "PATCH", "/config", "[]"u8));
        foreach (string wrong in (string[])["other" + signature, "nonce:AAAA", "nonce:AAAA:AAAA", "nonce:?:?", signature[..^8]])
            Assert.False(receiver.Verify(wrong, "PATCH", "/config", "{}"u8));
    }

    /// <summary>An agent of the previous feature level has no key to sign with.</summary>
    [Theory]
    [InlineData(false, false, true)]
    [InlineData(false, true, true)]
    [InlineData(true, false, false)]
    [InlineData(true, true, true)]
    public async Task Failsafe_request_with_raft_tls_needs_a_signature_after_the_upgrade(bool isUpgraded, bool signs, bool isAccepted)
    {
        await using ApiFixture api = await ApiFixture.StartAsync(RecordedCluster.Node(1), OfAnotherUser);
        api.Node.RequestKey = KeyOf("node1", authority);
        if (isUpgraded) api.Node.Cluster.Upgraded();
        Assert.True(api.Node.Do(new PatchConfig("""{"failsafe_mode":true}""", 0)).IsAccepted);
        var request = new ConfigurationRequest
        {
            Path = files.Write(ConfigurationFixture.Minimal), BaseDirectory = files.Directory, Overrides = [$"scope={api.Node.Snapshot.Scope}"],
        };
        var configuration = new ConfigurationStore(request, ConfigurationLoader.Load(request).Configuration!);
        using var client = new FailsafeClient(configuration, signs ? KeyOf("node0", authority) : null, NullLogger.Instance);
        LeaderLease lease = api.Node.Cluster.Lease;
        var round = new FailsafeRound(new(lease.Holder, lease.Epoch, 7000), [(new("node1"), $"{api.Client.BaseAddress}patroni")], [], 30_000);
        Assert.Equal(isAccepted, await client.AskAsync(round, "postgres://h:5432/postgres", [], static _ => { }, CancellationToken.None));
        Assert.Equal(isAccepted, api.Node.Promise is not null);
    }

    /// <summary>Writes the raft.tls files of a node that trusts the test's authority.</summary>
    private RequestKey KeyOf(string name, Authority issuer)
    {
        using X509Certificate2 certificate = issuer.Issue(name, isServer: true);
        using ECDsa key = certificate.GetECDsaPrivateKey()!;
        return RequestKey.For(RaftSecurity.Certificates(
            files.Write($"{certificate.ExportCertificatePem()}\n{issuer.Certificate.ExportCertificatePem()}", $"{name}.crt"),
            files.Write(key.ExportPkcs8PrivateKeyPem(), $"{name}.key"),
            files.Write(authority.Certificate.ExportCertificatePem(), "ca.crt")))!;
    }
}
