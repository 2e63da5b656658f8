using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>Seeded histories with real pgBackRest.</summary>
public sealed class BackupHistoryTests
{
    private static readonly Series<int> Histories = new("history", Enumerable.Range(1, 30));

    public static TheoryData<int> Seeds => [.. Histories.Chosen];

    [Theory]
    [Series(nameof(Histories))]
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
            throw new InvalidOperationException($"{Histories.NameOf(seed)}: {error.Message}\n{history}", error);
        }
    });
}
