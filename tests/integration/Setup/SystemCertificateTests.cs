using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Agent.Configuration;
using Xunit;
using static Patroni.Raft.IntegrationTests.Setup.TlsClients;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>The system's CAs are a file of the test, whose access time shows whether a process has read it.</summary>
public sealed class SystemCertificateTests
{
    [Fact]
    public Task System_CAs_are_read_only_for_a_connection_that_needs_them() => SetupCluster.RunAsync(async cluster =>
    {
        string store = Path.Combine(cluster.Root, "system.crt");
        await File.WriteAllTextAsync(store, "");
        cluster.Prefix = ["env", $"SSL_CERT_FILE={store}", $"SSL_CERT_DIR={cluster.Root}/none"];
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);

        await cluster.MustAsync(["join", await cluster.InitAsync(first), .. second.Options]);
        // The setup may read the file, because a new node does not have the cluster's CA yet.
        await second.StopAsync();
        File.SetLastAccessTimeUtc(store, DateTime.UnixEpoch);
        second.Start();
        await Wait.UntilAsync("replication", second.StreamsAsync);
        await cluster.MustAsync("list", "-c", first.File);
        await cluster.TryAsync("doctor", "-c", first.File);
        Assert.Equal(DateTime.UnixEpoch, File.GetLastAccessTimeUtc(store));

        // The command verifies the API with the cluster's CA first, and then PostgreSQL with the system's CAs.
        string[] query = ["-c", first.File, "query", "--username", "postgres", "--command", "SELECT 6 * 7"];
        cluster.Prefix = [.. cluster.Prefix, "PGSSLMODE=verify-full", "PGSSLROOTCERT=system",
            $"PGPASSWORD={first.Configuration.Postgresql!.Superuser.Password}"];
        Printed refused = await cluster.TryAsync(query);
        Assert.Contains("cannot be verified", refused.Output + refused.Error);
        await File.WriteAllTextAsync(store, (await SaveRootsAsync(cluster, first)).Output);
        Assert.Contains("42", (await cluster.MustAsync(query)).Output);

        // Without the node's file, the command has no CA of its own.
        await cluster.MustAsync("list", "-d", $"https://127.0.0.1:{first.ApiPort}");

        await CollectorIsVerifiedAsync(cluster, first);
    });

    /// <summary>The agent has built chains without the system's CAs before a reload names an HTTPS collector.</summary>
    private static async Task CollectorIsVerifiedAsync(SetupCluster cluster, SetupNode node)
    {
        using var collector = new TcpListener(IPAddress.Loopback, 0);
        collector.Start();
        node.Edit($$"""{"opentelemetry": {"endpoint": "https://{{collector.LocalEndpoint}}", "interval": 1} }""");
        await cluster.MustAsync("reload", "main", node.Name, "--force", "-c", node.File);

        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(2 * Wait.Seconds));
        using TcpClient agent = await collector.AcceptTcpClientAsync(limit.Token);
        await using var tls = new SslStream(agent.GetStream());
        using var certificate = X509Certificate2.CreateFromPemFile(new TlsDirectory(node.RaftDirectory).CertificateFile);
        await tls.AuthenticateAsServerAsync(new() { ServerCertificate = certificate }, limit.Token);
        using var request = new StreamReader(tls);
        Assert.StartsWith("POST /v1/metrics", await request.ReadLineAsync(limit.Token));
    }
}
