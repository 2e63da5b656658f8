using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>The scripts of Debian's Patroni package, with the real pg_dropcluster and a registry of the test's own.</summary>
public sealed class DebianScriptTests
{
    [Fact]
    public Task Join_and_reinit_leave_the_Debian_cluster_of_the_machine_alone() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second, SetupNode third) = (cluster["n1"], cluster["n2"], cluster["n3"]);
        string registry = Path.Combine(cluster.Root, "registry"), kept = Path.Combine(cluster.Root, "kept");
        string registration = Path.Combine(registry, "15", "shop", "postgresql.conf"), registered = $"data_directory = '{kept}'\n";
        Directory.CreateDirectory(Path.GetDirectoryName(registration)!);
        Directory.CreateDirectory(kept);
        await File.WriteAllTextAsync(registration, registered);
        await File.WriteAllTextAsync(Path.Combine(kept, "PG_VERSION"), "15\n");
        string script = WriteScript(cluster.Root, "pg_clonecluster_patroni", registry);
        string renamed = WriteScript(cluster.Root, "clone", registry);
        string ofDebian = $$"""
            {"postgresql": {"create_replica_method": ["pg_clonecluster"], "pg_clonecluster": {"command": "{{script}}"} } }
            """;

        await cluster.MustAsync(["init", "main", .. first.Options, "--no-start"]);
        first.Edit(ofDebian);
        await cluster.MustAsync(["join", await cluster.InitAsync(first), .. second.Options]);
        await RequireKeptAsync(second);
        Assert.DoesNotContain("pg_clonecluster", await File.ReadAllTextAsync(second.File));

        // A member that has the script still clones, and is told to remove it.
        second.Edit(ofDebian);
        await cluster.MustAsync("reload", "main", second.Name, "--force", "-c", first.File);
        await cluster.MustAsync("reinit", "main", second.Name, "--force", "--wait", "-c", first.File);
        await RequireKeptAsync(second);
        Assert.Contains("postgresql.pg_clonecluster", (await cluster.TryAsync("doctor", "-c", first.File)).Output);

        // A copy under another name, in the dynamic configuration.
        first.Edit("""{"postgresql": {"create_replica_method": null, "pg_clonecluster": null}}""");
        await cluster.MustAsync("reload", "main", first.Name, "--force", "-c", first.File);
        await cluster.MustAsync("edit-config", "--force", "-c", first.File,
            "-s", $"postgresql.own.command={renamed}", "-s", "postgresql.create_replica_methods=[own]");
        await cluster.MustAsync(["join", await cluster.TokenAsync(first), .. third.Options]);
        await RequireKeptAsync(third);

        async Task RequireKeptAsync(SetupNode cloned)
        {
            await Wait.UntilAsync($"{cloned.Name} to stream", cloned.StreamsAsync);
            Assert.True(File.Exists(Path.Combine(kept, "PG_VERSION")), $"the clone of {cloned.Name} has deleted {kept}");
            Assert.Equal(registered, await File.ReadAllTextAsync(registration));
        }
    });

    /// <summary>The steps of pg_clonecluster_patroni that delete and clone.</summary>
    private static string WriteScript(string directory, string name, string registry)
    {
        string path = Path.Combine(directory, name);
        File.WriteAllText(path, $$"""
            #!/bin/sh
            export PG_CLUSTER_CONF_ROOT='{{registry}}'
            for word; do case $word in --datadir=*) data=${word#*=} ;; --connstring=*) source=${word#*=} ;; esac; done
            [ ! -f "$PG_CLUSTER_CONF_ROOT/15/shop/postgresql.conf" ] || pg_dropcluster 15 shop
            exec '{{Product.PostgresBinaries}}/pg_basebackup' --pgdata "$data" -X stream --checkpoint fast --dbname="$source"

            """);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return path;
    }
}
