using System.Diagnostics;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The usual mistakes with a private S3 store. No name in these tests can lead to another host.</summary>
public sealed class StoreCheckTests
{
    private const string Bucket = "s3://backups/main", PathStyle = "repo1-s3-uri-style=path";

    // No DNS query can contain a label of more than 63 characters, so the lookup of BUCKET.localhost fails on this machine.
    private static readonly string Unresolvable = $"s3://{new string('b', 64)}/main";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task Setup_names_the_cause_within_15_seconds(bool usesCurrentPrograms) => SetupCluster.RunAsync(async cluster =>
    {
        if (usesCurrentPrograms) await cluster.UseCurrentProgramsAsync();
        SetupNode node = cluster["a"];
        Task init = cluster.MustAsync(["init", "main", .. node.Options]);
        using S3Server s3 = await S3Server.StartAsync(cluster.Root);
        await init;
        string file = Path.Combine(cluster.Root, "options");
        string stranger = (await Authority.CreateAsync(Path.Combine(cluster.Root, "stranger"))).Certificate;
        string[] setup = ["backup", "setup", "-c", node.File, "--options-file", file, "--repo"];

        await RefuseAsync($"add the option {PathStyle}", Bucket, "repo1-s3-uri-style=host", "repo1-storage-host=localhost");
        await RefuseAsync("unable to verify certificate.*repo1-storage-ca-file", Bucket, $"repo1-storage-ca-file={stranger}");
        await RefuseAsync($"unable to get address.*{PathStyle}.*unable to verify certificate", Unresolvable,
            "repo1-s3-uri-style=host", $"repo1-storage-ca-file={stranger}");
        await RefuseAsync("CA certificate.*can read", Bucket, $"repo1-storage-ca-file={cluster.Root}/absent.crt");
        await RefuseAsync("403.*check the keys", Bucket, "repo1-s3-key-secret=wrong-secret");
        await RefuseAsync("NoSuchBucket.*create the bucket", "s3://absent/main");
        await RefuseAsync("Connection refused.*repo1-storage-port", Bucket, $"repo1-storage-port={Ports.Free()}");
        await RefuseAsync("does not use TLS.*HTTPS port", Bucket, $"repo1-storage-port={s3.PlainPort}");
        ProcessControl.Signal(s3.ProcessId, ProcessControl.SigStop);
        await RefuseAsync("did not respond within 10 s", Bucket);

        // The store returns after the short requests have failed. The operator's timeout lets the setup wait for that.
        await File.WriteAllTextAsync(file, s3.Options + "io-timeout=120\n");
        Task<Printed> patient = cluster.MustAsync([.. setup, Bucket]);
        await Wait.UntilAsync("the short request", () => Requests("--io-timeout") > 0);
        await Wait.UntilAsync("the end of the short request", () => Requests("--io-timeout") == 0);
        ProcessControl.Signal(s3.ProcessId, ProcessControl.SigCont);
        await patient;

        int Requests(string argument) => ProcessControl.Where(id => File.ReadAllText($"/proc/{id}/cmdline") is var line
            && line.Contains(node.RaftDirectory, StringComparison.Ordinal) && line.Contains(argument, StringComparison.Ordinal)).Count;

        async Task RefuseAsync(string pattern, string location, params string[] changes)
        {
            await File.WriteAllLinesAsync(file, changes.Concat(s3.Options.Split('\n')).DistinctBy(static line => line.Split('=')[0]));
            var watch = Stopwatch.StartNew();
            Printed printed = await cluster.TryAsync([.. setup, location]);

            SpeedLimit.Check($"the refusal '{printed.Error}'", watch.Elapsed.TotalMilliseconds, limit: 15_000, busyLimit: 24_000);
            Assert.True(printed.ExitCode == 1 && Regex.IsMatch(printed.Error, pattern), printed.Error);
            Assert.DoesNotContain(S3Server.Key, printed.Error);
            Assert.Equal(0, Requests("repo-ls"));
            Assert.Empty(Directory.GetFiles(Path.Combine(node.RaftDirectory, "pgbackrest"), "*.options"));
        }
    });
}
