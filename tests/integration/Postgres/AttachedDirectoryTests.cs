using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.UnitTests;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>WAL directories and tablespaces outside of the data directory, with initdb and pg_basebackup.</summary>
public sealed class AttachedDirectoryTests
{
    private static PostgresSettings WithWal(PostgresSettings settings)
    {
        string wal = Path.Combine(Path.GetDirectoryName(settings.DataDir)!, "wal");
        return settings with
        {
            InitdbOptions = settings.InitdbOptions.Add(new("waldir", wal)),
            CreateReplicaMethods = [new() { Name = "basebackup", Options = [new("waldir", wal)] }],
        };
    }

    private static string WalOf(TestInstance instance) => Path.Combine(Path.GetDirectoryName(instance.Settings.DataDir)!, "wal");

    private static Task<CloneResult> CloneAsync(TestInstance to, TestInstance from) => to.Cloner.RunAsync(new(from.AsSource(), to.Controller.VerifyStopped()!));

    [Fact]
    public async Task A_bootstrap_that_fails_again_and_again_leaves_its_wal_directory_free_and_two_whole_failures()
    {
        await using TestInstance a = new("a", change: WithWal);
        Bootstrap failing = new(a.Settings with { PostBootstrap = "false" }, a.Controller, NullLogger<Bootstrap>.Instance);
        string moved = "";
        for (int i = 0; i < 3; i++)
        {
            BootstrapResult.Failed failed = Assert.IsType<BootstrapResult.Failed>(await failing.RunAsync());
            Assert.Contains("post_bootstrap", failed.Reason);
            moved = failed.MovedTo!;
        }
        string parent = Path.GetDirectoryName(a.Settings.DataDir)!;
        Assert.Equal(2, Directory.EnumerateDirectories(parent, "data.failed-*").Count());
        Assert.Equal(2, Directory.EnumerateDirectories(parent, "wal.failed-*").Count());
        Assert.NotEmpty(Directory.EnumerateFiles(Path.Combine(moved, "pg_wal")));

        Assert.IsType<BootstrapResult.Done>(await a.Bootstrap.RunAsync());
        Directory.Delete(a.Settings.DataDir, recursive: true);
        Assert.Contains(WalOf(a), Assert.IsType<BootstrapResult.Failed>(await a.Bootstrap.RunAsync()).Reason);
        Directory.Delete(WalOf(a), recursive: true);
        BootstrapResult again = await a.Bootstrap.RunAsync();
        Assert.True(again is BootstrapResult.Done, again.ToString());
        Assert.Equal(WalOf(a), new FileInfo(Path.Combine(a.Settings.DataDir, "pg_wal")).LinkTarget);
        await a.StartAsync(LaunchMode.Primary);
    }

    [Fact]
    public async Task A_replica_is_cloned_anew_into_its_wal_directory_after_its_data_directory_was_emptied_or_wiped()
    {
        await using TestInstance a = await TestInstance.PrimaryAsync("a");
        await using TestInstance b = await TestInstance.StandbyOfAsync(a, "b", WithWal);
        await b.UntilAsync(s => s.Receiver is { IsStreaming: true });
        await b.StopAsync();
        Assert.NotEmpty(Directory.EnumerateFiles(WalOf(b)));
        Directory.Delete(b.Settings.DataDir, recursive: true);
        Assert.Contains(WalOf(b), Assert.IsType<CloneResult.Failed>(await CloneAsync(b, a)).Reason);
        Array.ForEach(Directory.GetFiles(WalOf(b)), File.Delete);
        CloneResult again = await CloneAsync(b, a);
        Assert.True(again is CloneResult.Done, again.ToString());
        DataDirectory.Wipe(b.Settings, b.Controller.VerifyStopped()!, Permits.Remove);
        again = await CloneAsync(b, a);
        Assert.True(again is CloneResult.Done, again.ToString());
        await b.StartAsync(LaunchMode.Standby, a);
        await b.UntilAsync(s => s.Receiver is { IsStreaming: true });
    }

    [Fact]
    public async Task A_wal_directory_with_something_else_in_it_is_refused_by_name_and_left_as_it_is()
    {
        await using TestInstance a = await TestInstance.PrimaryAsync("a");
        await using TestInstance b = await TestInstance.StandbyOfAsync(a, "b", WithWal);
        await b.StopAsync();
        Directory.Delete(b.Settings.DataDir, recursive: true);
        string mine = Path.Combine(WalOf(b), "mine");
        await File.WriteAllTextAsync(mine, "");
        int files = Directory.EnumerateFileSystemEntries(WalOf(b)).Count();
        CloneResult.Failed failed = Assert.IsType<CloneResult.Failed>(await CloneAsync(b, a));
        Assert.Contains(WalOf(b), failed.Reason);
        Assert.Contains("mine", failed.Reason);
        Assert.Equal(files, Directory.EnumerateFileSystemEntries(WalOf(b)).Count());
        Array.ForEach(Directory.GetFiles(WalOf(b)), File.Delete);
        Assert.IsType<CloneResult.Done>(await CloneAsync(b, a));
    }

    [Fact]
    public async Task A_clone_that_was_killed_while_it_copied_a_tablespace_is_begun_again()
    {
        await using TestInstance a = await TestInstance.PrimaryAsync("a");
        string source = Path.Combine(a.Root, "space"), target = Path.Combine(a.Root, "space-of-b");
        Directory.CreateDirectory(source);
        await a.SqlAsync($"CREATE TABLESPACE s LOCATION '{source}'");
        await a.SqlAsync("CREATE TABLE filled TABLESPACE s AS SELECT n, repeat('x', 500) AS text FROM generate_series(1, 40000) n");
        ReplicaMethod method = new() { Name = "basebackup", Options = [new("tablespace-mapping", $"{source}={target}")] };
        await using TestInstance b = new("b", a.Root,
            s => s with { CreateReplicaMethods = [method with { Options = method.Options.Add(new("max-rate", "2M")).Add(new("no-clean")) }] });
        using CancellationTokenSource cancel = new();
        CloneResult cut = await b.Cloner.RunAsync(new(a.AsSource(), b.Controller.VerifyStopped()!),
            progress => { if (progress.DoneBytes > 0) cancel.Cancel(); }, cancel.Token);
        Assert.IsType<CloneResult.Cancelled>(cut);
        // What the tool had started dies with it, and may take a moment longer.
        await Wait.UntilAsync("the end of all of it", () => b.Controller.VerifyStopped() is not null);
        Assert.NotEmpty(Directory.EnumerateFileSystemEntries(target));
        // Nothing points to it yet: tablespaces come first.
        Assert.False(
            Directory.Exists(Path.Combine(b.Settings.DataDir, "pg_tblspc"))
                && Directory.EnumerateFileSystemEntries(Path.Combine(b.Settings.DataDir, "pg_tblspc")).Any());

        Cloner again = new(b.Settings with { CreateReplicaMethods = [method] }, NullLogger<Cloner>.Instance);
        CloneResult result = await again.RunAsync(new(a.AsSource(), b.Controller.VerifyStopped()!, Permits.Remove));
        Assert.True(result is CloneResult.Done, result.ToString());
        await b.StartAsync(LaunchMode.Standby, a);
        await b.UntilAsync(s => s.Receiver is { IsStreaming: true });
        await b.StopAsync();
        Directory.Delete(b.Settings.DataDir, recursive: true);
        Assert.Contains(target, Assert.IsType<CloneResult.Failed>(await again.RunAsync(new(a.AsSource(), b.Controller.VerifyStopped()!))).Reason);
        Directory.Delete(Directory.GetDirectories(target).Single(), recursive: true);
        result = await again.RunAsync(new(a.AsSource(), b.Controller.VerifyStopped()!));
        Assert.True(result is CloneResult.Done, result.ToString());
        // The primary's own was in nobody's way.
        Assert.Equal(40000L, await a.SqlAsync("SELECT count(*) FROM filled"));
    }
}
