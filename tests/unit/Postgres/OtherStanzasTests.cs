using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.StateMachine.Backups;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class OtherStanzasTests
{
    private const ulong Own = 7, Upgraded = 8, Foreign = 9;

    [Fact]
    public void Only_newer_backups_of_the_same_database_cause_a_warning()
    {
        OtherStanzas others = new(
        [
            ("older", Stanza(day: 1, Own)), ("foreign", Stanza(day: 3, Foreign)), ("empty", Stanza(day: 3, Own) with { Backups = [] }),
            ("upgraded", Stanza(day: 3, Own, Upgraded)),
        ]);

        Assert.Contains("--from-cluster upgraded", Assert.Single(others.DescribeNewer("main", Stanza(day: 2, Own))));
    }

    [Fact]
    public void Setup_tells_the_same_database_from_the_other_stanzas()
    {
        OtherStanzas others = new([("main", Stanza(day: 1, Own)), ("foreign", Stanza(day: 1, Foreign)), ("sealed", null)]);

        Assert.Collection(others.DescribeForSetup("17-main", Own),
            static same => Assert.Contains("--from-cluster main", same),
            static rest => Assert.EndsWith(": foreign, sealed.", rest));
    }

    private static RepositoryContents Stanza(int day, params ulong[] systems) => new(true,
        [new StoredBackup("F", systems[^1], 17, "17-1", "", DateTimeOffset.UnixEpoch.AddDays(day), 0, false, 1 << 24, null)],
        [.. systems.Select(static system => new StoredArchive("17-1", system, 17, null))]);
}
