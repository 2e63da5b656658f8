using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>Seeded histories with real pgBackRest. <c>BACKUP_HISTORIES</c> lists other seeds, with commas.</summary>
public sealed class BackupHistoryTests
{
    public static TheoryData<int> Seeds =>
    [
        .. Environment.GetEnvironmentVariable("BACKUP_HISTORIES")?.Split(',').Select(int.Parse)
            ?? Sweep.Of(nameof(BackupHistoryTests), 1, [.. Enumerable.Range(1, 30)]),
    ];

    [Theory]
    [MemberData(nameof(Seeds))]
    public Task A_rebuild_inside_the_window_has_exactly_the_rows_of_its_time(int seed) => SetupCluster.RunAsync(async cluster =>
    {
        var history = new BackupHistory(cluster, new Random(seed));
        try
        {
            await history.RunAsync();
        }
        catch (Exception error)
        {
            throw new InvalidOperationException($"BACKUP_HISTORIES={seed}: {error.Message}\n{history}", error);
        }
    });
}
