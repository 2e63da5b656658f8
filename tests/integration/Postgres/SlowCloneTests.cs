using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Postgres.Provisioning;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A clone that only takes long raises no alarm.</summary>
public sealed class SlowCloneTests
{
    [Fact]
    public async Task Clone_that_waits_for_a_long_checkpoint_is_not_reported_as_stalled()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("busy");
        // A spread checkpoint pauses for 100 ms after each of these pages.
        await primary.SqlAsync("CREATE TABLE dirty AS SELECT repeat('x', 1000) FROM generate_series(1, 7000)");
        await using TestInstance copy = new("copy", primary.Root, static settings => settings with
        {
            CreateReplicaMethods = [new() { Name = "basebackup", Options = [new("checkpoint", "spread")] }],
        });
        ConcurrentQueue<string> reports = [];
        Task<CloneResult> clone = new Cloner(copy.Settings, NullLogger<Cloner>.Instance) { Stalled = reports.Enqueue }
            .RunAsync(new(primary.AsSource(), copy.Controller.VerifyStopped()!));

        await Wait.UntilAsync("a wait that is longer than a program may be silent", async () => await primary.SqlAsync("""
            SELECT count(*) FROM pg_stat_progress_basebackup JOIN pg_stat_activity USING (pid)
            WHERE phase = 'waiting for checkpoint to finish' AND backend_start < now() - interval '14 s'
            """) is 1L);
        await primary.SqlAsync("CHECKPOINT");
        Assert.IsType<CloneResult.Done>(await clone);
        Assert.Empty(reports);
    }
}
