using System.Reflection;
using Xunit;
using Xunit.Abstractions;

[assembly: TestCollectionOrderer("Patroni.Raft.IntegrationTests.LongestFirstOrderer", "Patroni.Raft.IntegrationTests")]

namespace Patroni.Raft.IntegrationTests;

/// <summary>Starts the classes that take minutes before the short ones, so that the run does not end with a single class.</summary>
public sealed class LongestFirstOrderer : ITestCollectionOrderer
{
    private const int LongSeconds = 100;

    /// <summary>Several short classes follow each long one, because most of the long ones also need the most processor time.</summary>
    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections.OrderBy(static collection => collection.DisplayName, StringComparer.Ordinal)
            .GroupBy(IsLong)
            .SelectMany(static group => group.Select((collection, index) => (collection, Place: group.Key ? 10 * index : index)))
            .OrderBy(static one => one.Place).Select(static one => one.collection);

    /// <summary>A collection with a name of its own has several classes. One that runs series is as long as its chosen cases.</summary>
    private static bool IsLong(ITestCollection collection) =>
        typeof(LongestFirstOrderer).Assembly.GetType(collection.DisplayName.Split(' ')[^1]) is not { } type
        || type.GetMethods().SelectMany(method => method.GetCustomAttribute<SeriesAttribute>()?.Of(type).Listed ?? [])
            .Select(static one => one.Name).Append(Cases.NameOf(type)).Distinct().Where(Cases.IsChosen).Sum(Cases.SecondsOf) >= LongSeconds;
}
