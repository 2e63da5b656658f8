using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Major upgrades of servers whose files lie where packages and operators put them.</summary>
public sealed class MajorUpgradeLayoutTests(ITestOutputHelper output)
{
    private static readonly ClusterOptions Pair = ClusterOptions.Calm with { DataNodes = 2, Witness = true };

    [Fact]
    public async Task A_tablespace_that_cannot_be_renamed_survives_a_rollback_and_its_finish()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(Pair, 15, 17, "pgdata");
        static string Space(TestNode node) => Path.Combine(node.Directory, "mounts", "space");
        foreach (TestNode node in cluster.DataNodes)
        {
            string mapping = $"{Space(cluster.DataNodes.Single(other => other != node))}={Space(node)}";
            cluster.Section(node)["basebackup"] = new JsonArray(new JsonObject { ["tablespace-mapping"] = mapping });
        }
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            await cluster.CreateTablespaceAsync(Space);
            await cluster.Nodes[0].SqlAsync("CREATE TABLE spaced TABLESPACE space AS SELECT generate_series(1, 5000)");
            await cluster.Nodes[0].SqlAsync("CREATE DATABASE apart TABLESPACE space");
            string[] parents = [.. cluster.DataNodes.Select(node => Path.GetDirectoryName(Space(node))!)];
            await Shell.MustAsync("chmod", ["555", .. parents]);
            try
            {
                await cluster.UpgradeAsync(0, "--to", "17");
                output.WriteLine((await cluster.UpgradeAsync(0, "rollback")).Output);
                Assert.Single(Directory.GetDirectories(Space(cluster.Nodes[0]), "PG_17_*", SearchOption.AllDirectories));
                await cluster.UpgradeAsync(0, "finish");
                await cluster.AllRunAsync(15);
            }
            finally
            {
                await Shell.MustAsync("chmod", ["755", .. parents]);
            }
            foreach (TestNode node in cluster.DataNodes)
            {
                Assert.Equal(5000, await node.SqlAsync<long>("SELECT count(*) FROM spaced"));
                Assert.StartsWith(Space(node) + "/PG_15_", Assert.Single(Directory.GetFileSystemEntries(Space(node))));
            }
        });
    }

    [Fact]
    public async Task Only_the_configuration_in_effect_names_the_data_and_an_unused_cluster_gives_way()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(Pair, 15, 17, "pgdata");
        static string Config(TestNode node, int major) => Path.Combine(node.Directory, "etc", $"{major}", "main");
        foreach (TestNode node in cluster.DataNodes) cluster.Section(node)["config_dir"] = Config(node, 15);
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            TestNode first = cluster.Nodes[0];
            foreach (TestNode node in cluster.DataNodes)
                File.AppendAllText(Path.Combine(Config(node, 15), "postgresql.base.conf"), $"data_directory = '{node.DataDirectory}'\n");
            string unused = Path.Combine(first.Directory, "main"), file = Path.Combine(Directory.CreateDirectory(Config(first, 17)).FullName, "postgresql.conf");
            await Shell.MustAsync(Path.Combine(cluster.Programs(17), "initdb"), ["--no-sync", "--locale=C", "-D", unused]);
            File.WriteAllText(file, $"data_directory = '{unused}'\n");
            await Shell.MustAsync(Path.Combine(cluster.Programs(17), "pg_ctl"), ["start", "-D", unused, "-l", unused + ".log", "-o", $"-h '' -k {cluster.Root}"]);
            void IsOnlyCluster(TestNode node, int major) => Assert.Equal([Path.Combine(Config(node, major), "postgresql.conf")],
                Directory.GetFiles(Path.Combine(node.Directory, "etc"), "postgresql.conf", SearchOption.AllDirectories));

            // The agent cannot disable a second configuration of the old package until it may write to that directory.
            string other = Directory.CreateDirectory(Path.Combine(first.Directory, "etc", "15", "other")).FullName;
            File.WriteAllText(Path.Combine(other, "postgresql.conf"), $"data_directory = '{first.DataDirectory}'\n");
            await Shell.MustAsync("chmod", ["555", other]);
            Printed refused = await cluster.UpgradeAsync(null, "--to", "17", "--check");
            await Shell.MustAsync("chmod", ["755", other]);
            Assert.Contains($"{other}/postgresql.conf would still name", refused.Error);

            output.WriteLine((await cluster.UpgradeAsync(0, "--to", "17")).Output);
            IsOnlyCluster(first, 17);
            Assert.True(File.Exists(unused + ".unused/PG_VERSION") && !File.Exists(unused + ".unused/postmaster.pid"));

            // The reserve misses a password change.
            JsonNode login = cluster.Document["postgresql"]!["authentication"]!["replication"]!;
            async Task ConfigureAsync(string key, string password)
            {
                login[key] = password;
                cluster.WriteFile();
                foreach (TestNode node in cluster.DataNodes) Assert.Equal(202, (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reload")).Status);
            }
            string former = login["password"]!.ToString();
            await first.SqlAsync($"ALTER ROLE {login["username"]} PASSWORD 'after the upgrade'");
            await ConfigureAsync("password", "after the upgrade");
            Assert.Contains("second_password", (await cluster.UpgradeAsync(1, "rollback")).Error);
            await ConfigureAsync("second_password", former);

            await cluster.UpgradeAsync(0, "rollback");
            await cluster.AllRunAsync(15);
            foreach (TestNode node in cluster.DataNodes) IsOnlyCluster(node, 15);
        });
    }

    [Fact]
    public async Task Configured_files_stay_reachable_or_the_check_refuses()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(ClusterOptions.Calm with { DataNodes = 1 }, 15, 17, "15/main");
        TestNode node = cluster.Nodes[0];
        string authority = Path.Combine(node.Directory, "root.crt"), included = Path.Combine(node.Directory, "extra.conf");
        using var key = RSA.Create(2048);
        using X509Certificate2 certificate = new CertificateRequest("CN=root", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            .CreateSelfSigned(DateTimeOffset.Now.AddDays(-1), DateTimeOffset.Now.AddYears(1));
        Directory.CreateDirectory(node.Directory);
        File.WriteAllText(authority, certificate.ExportCertificatePem());
        cluster.Document["postgresql"]!["authentication"]!["replication"]!["sslrootcert"] = authority;
        cluster.Section(node)["pgpass"] = node.DataDirectory + ".agent/pgpass";
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            async Task RefusedAsync(string cause) => Assert.Contains(cause, (await cluster.UpgradeAsync(1, "--to", "17", "--no-reserve")).Error);
            async Task IncludeAsync(string path)
            {
                File.WriteAllText(included, $"ssl_ca_file = '{path}'\n");
                await node.SqlAsync("SELECT pg_reload_conf()");
                await Wait.UntilAsync("the reload", async () => path.Equals(await node.TrySqlAsync("SHOW ssl_ca_file")));
            }
            string inside = Path.Combine(Directory.CreateDirectory(Path.Combine(node.DataDirectory, "pg_certs")).FullName, "root.crt");
            File.Copy(authority, inside);
            await Shell.MustAsync("ln", ["-sf", inside, authority]);
            await RefusedAsync("replication.sslrootcert");
            await Shell.MustAsync("cp", ["--remove-destination", inside, authority]);

            File.WriteAllText(included, "");
            File.AppendAllText(Path.Combine(node.DataDirectory, "postgresql.base.conf"), $"include '{included}'\n");
            await IncludeAsync(File.CreateSymbolicLink(Path.Combine(node.Directory, "link.crt"), inside).FullName);
            await RefusedAsync("ssl_ca_file");

            File.CreateSymbolicLink(Path.Combine(node.DataDirectory, "ca.crt"), inside);
            await IncludeAsync("ca.crt");
            File.AppendAllText(node.DataDirectory + ".agent/pgpass", "");
            Assert.DoesNotContain("differs", (await cluster.UpgradeAsync(0, "--to", "17", "--no-reserve")).Output);
            await cluster.UpgradeAsync(0, "finish");
            Assert.Empty(Directory.GetDirectories(Path.Combine(node.Directory, "15")));
            Assert.Equal(File.ReadAllText(authority), await node.SqlAsync("SELECT pg_read_file(current_setting('ssl_ca_file'))"));
        });
    }

    [Fact]
    public async Task A_failed_post_upgrade_is_repeated_and_its_arguments_stay_private()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(ClusterOptions.Calm with { DataNodes = 1 }, 15, 17, "15/main");
        TestNode node = cluster.Nodes[0];
        string repaired = Path.Combine(cluster.Root, "repaired");
        cluster.Section(node)["post_upgrade"] = $"sh -c 'echo \"bad arguments: $*\" >&2; test -e {repaired}' hook hush1 --key=hush2";
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            async Task<bool> HookWaitsAsync() => (await node.GetAsync("/state")).Body.Contains("post_upgrade has succeeded", StringComparison.Ordinal);

            Printed failed = await cluster.UpgradeAsync(1, "--to", "17", "--no-reserve");
            Assert.Contains("'sh' failed", failed.Error);
            Assert.DoesNotContain("hush", failed.Output + failed.Error);
            await Wait.UntilAsync("the member to report the hook", HookWaitsAsync);
            foreach (string route in new[] { "/patroni", "/cluster", "/state", "/events", "/explain", "/operations" })
                Assert.DoesNotContain("hush", (await node.GetAsync(route)).Body);

            File.WriteAllText(repaired, "");
            await Wait.UntilAsync("the hook to succeed", async () => !await HookWaitsAsync());
            await cluster.UpgradeAsync(0, "finish");
        });
    }
}
