using Patroni.Raft.ChaosTests.Cluster;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>Without an archive, a full disk must be freed without deleting the WAL that pg_rewind reads.</summary>
public sealed class DivergedFullDiskTests
{
    private const string WriteWal =
        "SELECT count(pg_logical_emit_message(true, 'filler', repeat('x', 1 << 20))) FROM generate_series(1, 100)";

    private static readonly ChaosOptions Options = new()
    {
        SynchronousMode = "quorum", StatementSeconds = 120,
        Dynamic = """{ "postgresql": { "parameters": { "max_wal_size": "2GB", "wal_recycle": "off" } } }""",
        // The default of the product. The rewind may fail once, before the agent has noticed the full disk.
        ConfigurePostgres = static (_, postgresql) => postgresql["remove_data_directory_on_rewind_failure"] = false,
    };

    [Fact]
    public Task Former_primary_with_a_checkpoint_after_the_fork_is_rewound_when_its_slot_is_dropped() =>
        ChaosCluster.RunAsync(Options, static async cluster =>
        {
            ChaosNode former = await cluster.PrimaryAsync();
            await former.SqlAsync("SELECT 1 FROM pg_create_physical_replication_slot('forgotten', true)");
            for (int i = 0; i < 3; i++) await former.SqlAsync(WriteWal);
            await former.SqlAsync("CHECKPOINT");
            // That checkpoint now lies before the WAL that wal_keep_size and the members' slots retain.
            await former.SqlAsync(WriteWal);
            string end = await former.SqlAsync<string>("SELECT pg_current_wal_flush_lsn()::text");
            ChaosNode[] standbys = [.. cluster.Nodes.Except([former])];
            foreach (ChaosNode standby in standbys)
            {
                // pg_rewind copies all WAL that the successor keeps.
                await Wait.UntilAsync($"{standby.Name} to release the old WAL", () => standby.SqlAsync<bool>(
                    $"SELECT count(*) = 2 FROM pg_replication_slots WHERE pg_lsn '{end}' - restart_lsn < 64 << 20"));
                await standby.SqlAsync("CHECKPOINT");
            }
            foreach (ChaosNode standby in standbys) cluster.Network.Cut(former.Number, standby.Number);
            await former.SqlAsync("SET synchronous_commit = local; CREATE TABLE discarded (); CHECKPOINT");
            former.KillAll();
            former.DataDisk.Fill();
            await cluster.OtherPrimaryAsync(former);
            cluster.Network.Heal();
            former.Start();

            await Wait.UntilAsync("the full member to list the slot", async () => await former.HasProblemAsync("disk.wait")
                && (await former.GetAsync("/slots")).Body.Contains("forgotten", StringComparison.Ordinal));
            await cluster.CommandAsync("slots", "--drop", "forgotten", "--force");
            await cluster.WholeAsync();

            Assert.Contains("Rewound", await File.ReadAllTextAsync(former.Log), StringComparison.Ordinal);
            Assert.True(await former.SqlAsync<bool>("SELECT to_regclass('discarded') IS NULL"));
        });
}
