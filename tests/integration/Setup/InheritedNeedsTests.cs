using System.Net.Sockets;
using Npgsql;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary><c>join</c> checks what the cluster's settings need, and limits its input.</summary>
public sealed class InheritedNeedsTests
{
    [Fact]
    public Task Node_of_a_cluster_with_a_virtual_IP_needs_capabilities_and_listens_on_every_address() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        await cluster.MustAsync(["init", "main", .. first.Options, "--no-start"]);
        first.Edit("""{"vip": {"addresses": ["192.0.2.100/24"], "interface": "lo"}}""");
        // Capabilities in a user namespace let the agent start, and do not let it change this machine's addresses.
        Printed started = await Product.RunProgramAsync(cluster.Root, "unshare",
            ["--user", "--map-current-user", "--keep-caps", .. Product.Executable, "init", "main", .. first.Options], seconds: 240);
        string[] join = ["join", SetupCluster.TokenIn(started), .. second.Options];

        await cluster.RefusedAsync("checks failed: capabilities. The token was not used", join);
        Assert.Empty(Directory.GetFileSystemEntries(cluster.Root, "n2*"));

        await cluster.MustAsync([.. join, "--no-start"]);
        second.Edit("""{"vip": null}""");
        await cluster.MustAsync(join);
        using var client = new TcpClient();
        await client.ConnectAsync("127.0.0.100", second.Port);
    });

    [Fact]
    public Task Missing_programs_and_unchecked_databases_stop_the_join() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        await cluster.MustAsync(["init", "main", .. first.Options, "--no-start"]);
        first.Edit($$"""
            {"postgresql": {"listen": "0.0.0.0:{{first.Port}}", "callbacks": {"on_role_change": "/missing/notify hush"} },
             "bootstrap": {"dcs": {"postgresql": {"parameters": {"archive_command": "cd . && /missing/push hush %p"} } } } }
            """);
        string token = await cluster.InitAsync(first);
        string[] join = ["join", token, .. second.Options, "--no-start"];

        Printed refused = await cluster.TryAsync(join);
        Assert.Contains("checks failed: programs. The token was not used", refused.Error);
        Assert.Contains("/missing/notify", refused.Output);
        Assert.Contains("/missing/push", refused.Output);
        Assert.DoesNotContain("hush", refused.Output);
        await cluster.MustAsync(["join", token, "--witness", .. cluster["n3"].WitnessOptions, "--no-start"]);

        await using (var blocker = new NpgsqlConnection(
            $"Host=127.0.0.1;Port={first.Port};Database=template1;Pooling=false;Username=postgres;Password={first.Configuration.Postgresql!.Superuser.Password}"))
        {
            await blocker.OpenAsync();
            await using var command = new NpgsqlCommand("BEGIN; LOCK pg_extension", blocker);
            await command.ExecuteNonQueryAsync();
            await cluster.RefusedAsync("checks failed: extensions.", [.. join, "--ignore", "programs"]);
        }
        Assert.Empty(Directory.GetFileSystemEntries(cluster.Root, "n2*"));

        await first.SqlAsync("ALTER DATABASE template1 SET session_preload_libraries = missing");
        await cluster.MustAsync([.. join, "--ignore", "programs", "--ignore", "extensions"]);
        Assert.Equal("0.0.0.0", Assert.Single(second.Configuration.Postgresql!.ListenHosts));
    });

    [Fact]
    public Task Oversized_input_is_refused_and_not_repeated() => SetupCluster.RunAsync(async cluster =>
    {
        string huge = new('x', 100_000), large = huge[..60_000], big = cluster["big"].File;
        await File.WriteAllBytesAsync(big + ".pending", new byte[5 << 20]);
        string[] file = ["--file", cluster["n1"].File, "--no-start"];
        (string Cause, string[] Arguments)[] cases =
        [
            ("up to 50", ["init", large, .. file]), ("limit of 255", ["init", "main", "--name", large, .. file]),
            ("limit of 255", ["init", "main", $"--address={large}", .. file]), ("limit of 4095", ["init", "main", "--data-dir", large, .. file]),
            ("limit of 65536", ["init", "main", "--adopt", "--dsn", huge, .. file]), ("integer", ["init", "main", "--port", huge, .. file]),
            ("limit of 4 MiB", ["init", "main", .. cluster["big"].Options, "--no-start"]), ("No such option", ["join", "--" + huge]),
            ("limit of 65536", ["join", huge, .. file]), ("limit of 65536", ["join", "--token-file", big + ".pending", .. file]),
            ("limit of 255", ["join", "--token-file", huge[..300], .. file]), ("not a regular file", ["join", "--token-file", "/dev/zero", .. file]),
            ("limit of 4095", ["-c", large, "token"]), ("limit of 4095", ["doctor", "-c", big, "--bundle", large]),
        ];
        foreach ((string cause, string[] arguments) in cases)
        {
            Printed printed = await cluster.TryAsync(arguments);
            Assert.InRange(printed.Error.Length, 1, 500);
            Assert.Contains(cause, printed.Error);
        }
        Printed endless = await Product.RunProgramAsync(cluster.Root, "sh", ["-c", "exec \"$@\" </dev/zero", "sh", .. Product.Executable, "join", "-", .. file]);
        Assert.Contains("limit of 65536", endless.Error);
    });
}
