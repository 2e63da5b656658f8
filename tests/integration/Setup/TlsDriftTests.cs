using Patroni.Raft.Agent.Configuration;
using Xunit;
using static Patroni.Raft.IntegrationTests.Setup.TlsClients;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>Changes around the TLS of a production cluster, which the agents refuse, repair or report.</summary>
public sealed class TlsDriftTests
{
    [Fact]
    public Task Production_cluster_stays_reachable_and_never_accepts_plain_logins() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        await cluster.MustAsync(["init", "main", "--production", "--no-start", .. first.Options]);
        first.Edit("""{"bootstrap": {"dcs": {"ttl": 30}}}""");
        await cluster.MustAsync(["join", await cluster.InitAsync(first), .. second.Options]);
        await SaveRootsAsync(cluster, first);

        await RulesThatNeedPlainLoginsAreRefusedAsync(cluster, first);
        await MissingCaIsNoLostQuorumAsync(cluster, first);
        await ExposedKeyIsRestrictedAsync(second);
        await IgnoredRenewalIsReportedAsync(cluster, first);
        await LostFilesFailClosedAsync(cluster, [first, second]);
    });

    private static async Task RulesThatNeedPlainLoginsAreRefusedAsync(SetupCluster cluster, SetupNode node)
    {
        foreach ((string logins, string replication) in new[] { ("hostnossl", "host"), ("host", "hostnossl") })
        {
            await cluster.RefusedAsync("hostnossl lines admit no client", "edit-config", "-c", node.File, "--force", "--set",
                $"postgresql.pg_hba=[{logins} all all all scram-sha-256, {replication} replication all all scram-sha-256]");
        }
    }

    private static async Task MissingCaIsNoLostQuorumAsync(SetupCluster cluster, SetupNode node)
    {
        string explained = (await cluster.MustAsync("explain", "-d", node.Api)).Output;
        Assert.DoesNotContain("force-new-cluster", explained);
        Assert.DoesNotContain("no quorum", explained);

        string status = (await cluster.TryAsync("raft", "status", "-d", node.Api)).Output;
        Assert.Matches("n2 was not checked: .*ctl.cacert", status);
        Assert.DoesNotContain("No quorum", status);
    }

    private static async Task ExposedKeyIsRestrictedAsync(SetupNode node)
    {
        TlsDirectory files = new(node.RaftDirectory);
        await Shell.MustAsync("chmod", "-R", "g+rX", files.Location);
        Assert.Equal(202, await ReloadAsync(node, "https"));
        await Wait.UntilAsync("private keys", () =>
            new[] { files.CertificateFile, files.StateFile }.All(static file => !File.GetUnixFileMode(file).HasFlag(UnixFileMode.GroupRead)));
    }

    private static async Task IgnoredRenewalIsReportedAsync(SetupCluster cluster, SetupNode node)
    {
        string authorities = Path.Combine(cluster.Root, "clients.crt"), newName = $"{Verified(node)} host=new.example.com hostaddr=127.0.0.1";
        File.Copy(RootsOf(node), authorities);
        await cluster.MustAsync("edit-config", "-c", node.File, "--force", "-p", $"ssl_ca_file={authorities}");
        await Wait.UntilAsync("the setting", async () => await node.SqlAsync("SHOW ssl_ca_file") == authorities);

        File.SetUnixFileMode(authorities, UnixFileMode.None);
        node.Edit("""{"tls": {"names": ["new.example.com"]}}""");
        Assert.Equal(202, await ReloadAsync(node, "https"));
        await ReportsAsync(node, "has not loaded the renewed certificate", true);
        Assert.NotEqual(0, (await PsqlAsync(node, newName)).ExitCode);

        File.SetUnixFileMode(authorities, UnixFileMode.UserRead);
        await ReportsAsync(node, "has not loaded the renewed certificate", false);
        Assert.Equal(0, (await PsqlAsync(node, newName)).ExitCode);
    }

    private static async Task LostFilesFailClosedAsync(SetupCluster cluster, SetupNode[] nodes)
    {
        foreach (SetupNode node in nodes) await node.CrashAsync();
        foreach (SetupNode node in nodes)
        {
            Directory.Delete(new TlsDirectory(node.RaftDirectory).Location, recursive: true);
            Product.StartLogged(cluster.Root, node.File + ".log", "run", node.File).Dispose();
        }

        await WritesAsync(nodes, "sslmode=require");
        foreach (SetupNode node in nodes)
        {
            await ReportsAsync(node, "temporary certificate", true);
            Assert.Equal(403, await ReloadAsync(node, "http"));
        }

        await cluster.MustAsync("tls", "enable", "-c", nodes[1].File);
        await SaveRootsAsync(cluster, nodes[0]);
        await WritesAsync(nodes, Verified(nodes[0]));
        foreach (SetupNode node in nodes) await ReportsAsync(node, "temporary certificate", false);
    }

    /// <summary>Waits for a commit. Meanwhile, no node may accept a login without TLS.</summary>
    private static Task WritesAsync(SetupNode[] nodes, string options) => Wait.UntilAsync($"a commit with {options}", async () =>
    {
        bool hasCommitted = false;
        foreach (SetupNode node in nodes)
        {
            Assert.NotEqual(0, (await PsqlAsync(node, "sslmode=disable")).ExitCode);
            hasCommitted |= (await PsqlAsync(node, options, "SET synchronous_commit = local; CREATE TEMP TABLE probe ()")).ExitCode == 0;
        }

        return hasCommitted && (await nodes[0].StreamsAsync() || await nodes[1].StreamsAsync());
    });

    private static Task ReportsAsync(SetupNode node, string text, bool isReported) => Wait.UntilAsync($"'{text}' on {node.Name}: {isReported}",
        async () => await node.GetAsync("/patroni") is { Json: not null } status && status.Body.Contains(text, StringComparison.Ordinal) == isReported);
}
