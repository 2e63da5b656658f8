using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Scripts and installations that were made for Patroni.</summary>
public sealed class UserSetupTests
{
    // A method that creates the directory, with a mode that PostgreSQL rejects and with Barman's edit.
    private const string Script = """
        set -e
        test "$KUBERNETES_SERVICE_HOST" = kept
        for a; do case $a in --datadir=*) data=${a#*=} ;; --connstring=*) source=${a#*=} ;; esac; done
        case $1 in
          bootstrap) mkdir "$data"; "$BIN/initdb" -N -U postgres -D "$data" ;;
          replica) mkdir "$data"; "$BIN/pg_basebackup" -N -c fast -d "$source" -D "$data" ;;
          *) exec touch "$1.ran" ;;
        esac
        chmod 755 "$data"
        printf "#BARMAN#archive_command = 'original'\narchive_command = false\n" >>"$data/postgresql.auto.conf"
        """;

    [Fact]
    public async Task Relative_scripts_create_the_data_directories_of_a_renamed_server()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2, Witness = true });
        string home = Directory.CreateDirectory(Path.Combine(cluster.Root, "scripts")).FullName;
        await ConfigureAsync(cluster, home);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync(), replica = await cluster.ReplicaAsync();
            foreach (string command in new[] { "post_bootstrap", "on_start", "on_event" })
                await Wait.UntilAsync(command, () => File.Exists(Path.Combine(home, command + ".ran")));
            const string Archiving = "SELECT coalesce(string_agg(setting, ','), '') FROM pg_file_settings WHERE name = 'archive_command'";
            Assert.Equal("", await primary.SqlAsync(Archiving));
            Assert.Equal("original", await replica.SqlAsync(Archiving));

            // The method finds no directory after a reinit either.
            string old = Path.Combine(replica.DataDirectory, "old");
            await File.WriteAllTextAsync(old, "");
            Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Post, replica.ApiUrl + "/reinitialize", new JsonObject { ["force"] = true }, Wait.Seconds)).Status);
            await Wait.UntilAsync("the new copy", async () => !File.Exists(old) && await replica.TrySqlAsync("SELECT 1") is 1);
            await cluster.WholeAsync();

            int postmaster = primary.PostmasterId();
            Assert.Equal("edb-postgres", Path.GetFileName(new FileInfo($"/proc/{postmaster}/exe").LinkTarget));
            primary.KillAgent();
            foreach (int guard in ProcessControl.GuardsOf(primary.DataDirectory)) ProcessControl.Signal(guard, ProcessControl.SigKill);
            primary.Start();
            await cluster.WholeAsync();
            Assert.Equal(postmaster, (await cluster.PrimaryAsync()).PostmasterId());
        });
    }

    private static async Task ConfigureAsync(TestCluster cluster, string home)
    {
        await File.WriteAllTextAsync(Path.Combine(home, "hook.sh"), Script);
        // PostgreSQL finds its other files by the path in argv[0].
        string original = Path.Combine(Product.PostgresBinaries, "postgres"), launcher = Path.Combine(home, "server");
        await Shell.MustAsync("cp", original, Path.Combine(home, "edb-postgres"));
        await File.WriteAllTextAsync(launcher, $"#!/bin/bash\nexec -a {original} {home}/edb-postgres \"$@\"\n");
        File.SetUnixFileMode(launcher, UnixFileMode.UserRead | UnixFileMode.UserExecute);

        static JsonObject Command(string argument) => new() { ["command"] = $"sh hook.sh {argument}" };
        JsonNode bootstrap = cluster.Document["bootstrap"]!;
        (bootstrap["method"], bootstrap["own"], bootstrap["post_bootstrap"]) = ("own", Command("bootstrap"), "sh hook.sh post_bootstrap");
        cluster.Document["on_event"] = Command("on_event");
        foreach (TestNode node in cluster.DataNodes)
        {
            JsonNode postgresql = cluster.Document["nodes"]![node.Name]!["postgresql"]!;
            (postgresql["create_replica_methods"], postgresql["own"]) = (new JsonArray("basebackup", "own"), Command("replica"));
            // pg_basebackup fails before it writes anything.
            postgresql["basebackup"] = new JsonObject { ["max-rate"] = "1" };
            postgresql["callbacks"] = new JsonObject { ["on_start"] = "sh hook.sh" };
            postgresql["bin_name"] = new JsonObject { ["postgres"] = launcher };
            node.Prefix = ["env", "-C", home, "KUBERNETES_SERVICE_HOST=kept", $"BIN={Product.PostgresBinaries}"];
        }
        cluster.WriteFile();
    }
}
