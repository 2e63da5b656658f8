using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using static Patroni.Raft.IntegrationTests.Setup.TlsClients;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>Debian's snakeoil certificate on real servers. <c>MigrationTests</c> has a cluster that comes from Patroni.</summary>
public sealed class PlaceholderCertificateTests
{
    [Fact]
    public Task Adoption_and_tls_enable_replace_the_placeholder_and_an_upgrade_does_not() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        await DebianLayout.PrepareAsync(cluster.Root);
        await Shell.MustAsync($"{Product.PostgresBinaries}/initdb", "-D", first.Data, "-U", "postgres", "-N", "-k", "--auth=trust");
        await File.WriteAllTextAsync($"{first.Data}/pg_hba.conf", "local all all trust\nhostssl all postgres 127.0.0.1/32 trust\n");
        await File.AppendAllTextAsync($"{first.Data}/postgresql.conf",
            $"port = {first.Port}\nunix_socket_directories = '{cluster.Root}'\n{DebianLayout.PlaceholderLines(cluster.Root)}");
        await Shell.MustAsync($"{Product.PostgresBinaries}/pg_ctl", "-D", first.Data, "-l", $"{cluster.Root}/server.log", "-w", "start");

        Task<Printed> adopting = cluster.MustAsync(
            ["init", "main", "--adopt", "--dsn", $"host={cluster.Root} port={first.Port} user=postgres", .. first.WitnessOptions]);
        using PeriodicTimer rate = new(TimeSpan.FromMilliseconds(100));
        while (!adopting.IsCompleted && await rate.WaitForNextTickAsync())
            await Shell.MustAsync($"{Product.PostgresBinaries}/psql", "-Xc", "SELECT 1", $"host=127.0.0.1 port={first.Port} user=postgres sslmode=require");
        Assert.DoesNotContain("After the adoption", (await adopting).Error);
        Assert.DoesNotContain("snakeoil", await File.ReadAllTextAsync(first.File));
        await cluster.MustAsync("edit-config", "-c", first.File, "--force", "-s", "ttl=30");
        await cluster.MustAsync(["join", await cluster.TokenAsync(first), .. second.Options]);
        await SaveRootsAsync(cluster, first);
        await RequireManagedAsync();
        string report = (await cluster.TryAsync("doctor", "-c", first.File)).Output;
        // Two parameters wait for the first restart, and the variable is the test runner's.
        Assert.DoesNotMatch("warning +(configuration|failover-settings) +(?!.*(cluster_name|wal_log_hints|PATRONI_RAFT_ROOT))\\S", report);
        Assert.Matches("ok +postgres-tls +n1, n2:", report);

        // The state that an adoption by version 0.6.0 has left.
        foreach (SetupNode node in new[] { first, second })
        {
            await node.CrashAsync();
            string file = new TlsDirectory(node.RaftDirectory).StateFile, state = await File.ReadAllTextAsync(file);
            await File.WriteAllTextAsync(file, state.Replace(",\"replaces_placeholder\":true", "", StringComparison.Ordinal));
        }
        first.Edit($$"""
            {"postgresql": {"base_parameters":
              {"ssl_cert_file": "{{cluster.Root}}/ssl-cert-snakeoil.pem", "ssl_key_file": "{{cluster.Root}}/ssl-cert-snakeoil.key"} } }
            """);
        first.Start();
        second.Start();
        await Wait.UntilAsync("replication", async () => await first.StreamsAsync() || await second.StreamsAsync());
        if (await first.StreamsAsync()) (first, second) = (second, first);
        await cluster.MustAsync("edit-config", "-c", first.File, "--force", "-p", "ssl=on");
        await Wait.UntilAsync("the warning of doctor", async () =>
            Regex.IsMatch((await cluster.TryAsync("doctor", "-c", first.File)).Output, "warning +postgres-tls +n1, n2: .*placeholder"));
        Assert.Contains("certificate verify failed", (await PsqlAsync(first, Verified(first))).Error);

        await UnderLoadAsync(first, "sslmode=require", [], () => cluster.MustAsync("tls", "enable", "-c", first.File));
        await RequireManagedAsync();

        // The clone brings the primary's postgresql.base.conf, which still names the placeholder.
        await cluster.MustAsync("reinit", "main", second.Name, "--force", "--wait", "-c", first.File);
        Assert.Contains("snakeoil", await File.ReadAllTextAsync($"{second.Data}/postgresql.base.conf"));
        await RequireManagedAsync();
        Assert.Contains("sslmode=verify-full sslrootcert", (await SaveRootsAsync(cluster, second)).Error);

        async Task RequireManagedAsync()
        {
            await Wait.UntilAsync("verified replication", async () =>
                (await PsqlAsync(second, "", "SELECT status FROM pg_stat_wal_receiver WHERE conninfo LIKE '%verify-full%'")).Output == "streaming\n");
            foreach (SetupNode node in new[] { first, second }) Assert.Equal("1\n", (await PsqlAsync(node, Verified(node))).Output);
        }
    });
}
