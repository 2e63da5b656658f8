using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Inventory;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>The inventory on the oldest and the newest released version of PostgreSQL.</summary>
public sealed class InventoryTests
{
    [Fact]
    public Task Equal_servers_of_different_versions_differ_only_in_what_was_changed() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode old, SetupNode current) = (cluster["old"], cluster["new"]);
        await StartAsync(old, 13);
        await StartAsync(current, 18);
        string file = $"{cluster.Root}/inventory.json";
        (await ReadAsync(old)).Save(file);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(file));
        async Task<IEnumerable<string>> CompareAsync() =>
            InventoryComparison.Differences(InstanceInventory.Load(file)!, await ReadAsync(current),
                (old.Data, current.Data), ($"{old.Port}", $"{current.Port}"));
        Assert.Empty(await CompareAsync());

        await current.SqlAsync("DROP PUBLICATION feed; DROP EXTENSION plpgsql; DROP SUBSCRIPTION copy; SELECT pg_drop_replication_slot('kept')::text",
            "Username=postgres");
        await File.AppendAllTextAsync($"{current.Data}/postgresql.conf", "app.key = 'hunter3'\n");
        File.Delete($"{current.Data}/server.crt");
        string[] lines = [.. await CompareAsync()];
        Assert.Equal(6, lines.Length);
        foreach (string name in new[] { "app.key", "'feed'", "'plpgsql'", "'copy'", "'kept'", "ssl_cert_file" })
            Assert.Single(lines, line => line.Contains(name, StringComparison.Ordinal) && !line.Contains("hunter", StringComparison.Ordinal));
    });

    private static async Task StartAsync(SetupNode node, int major)
    {
        string programs = await OtherPostgres.BinariesAsync(major);
        await Shell.MustAsync($"{programs}/initdb", "-D", node.Data, "-U", "postgres", "-N", "-A", "trust", "--locale=C");
        await File.WriteAllTextAsync($"{node.Data}/server.crt", "");
        await File.WriteAllTextAsync($"{node.Data}/postgresql.conf",
            $"port = {node.Port}\nunix_socket_directories = '{node.Data}'\napp.key = 'hunter2'\nlog_connections = yes\nstatement_timeout = 600000\n");
        await Shell.MustAsync($"{programs}/pg_ctl", "-D", node.Data, "-l", $"{node.Data}.log", "-w", "start");
        await node.SqlAsync("SELECT pg_create_physical_replication_slot('kept')::text; CREATE PUBLICATION feed; "
            + "CREATE SUBSCRIPTION copy CONNECTION 'password=hunter2' PUBLICATION feed WITH (connect = false, slot_name = NONE)", "Username=postgres");
    }

    private static async Task<InstanceInventory> ReadAsync(SetupNode node)
    {
        var target = new ClientTarget(new("127.0.0.1", node.Port), new() { Username = "postgres" }, "postgres");
        (InstanceInventory? inventory, string? problem) = await InventoryReader.ReadAsync(target, TimeSpan.MaxValue, CancellationToken.None);
        return inventory ?? throw new InvalidOperationException(problem);
    }
}
