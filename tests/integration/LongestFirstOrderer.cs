using Xunit;
using Xunit.Abstractions;

[assembly: TestCollectionOrderer("Patroni.Raft.IntegrationTests.LongestFirstOrderer", "Patroni.Raft.IntegrationTests")]

namespace Patroni.Raft.IntegrationTests;

/// <summary>Starts the classes that take minutes before the short ones, so that the run does not end with a single class.</summary>
public sealed class LongestFirstOrderer : ITestCollectionOrderer
{
    /// <summary>From the line "longest" that <c>./test</c> prints.</summary>
    private static readonly string[] Long =
    [
        "MajorUpgradePrimaryFaultTests", "GroupTests", "VersionsTests", "MajorUpgradeTests", "BrokenServerTests", "SlowRestoreTests",
        "MajorUpgradeStandbyFaultTests", "BackupTests", "RestoreTargetTests", "RevertedDataTests", "StuckFailoverTests", "DisasterTests",
        "shared cluster", "cluster of the API",
    ];

    /// <summary>Several short classes follow each long one, because most of the long ones also need the most processor time.</summary>
    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections.OrderBy(static collection => collection.DisplayName, StringComparer.Ordinal)
            .GroupBy(static collection => Long.Contains(collection.DisplayName.Split('.')[^1]))
            .SelectMany(static group => group.Select((collection, index) => (collection, Place: group.Key ? 10 * index : index)))
            .OrderBy(static one => one.Place).Select(static one => one.collection);
}
