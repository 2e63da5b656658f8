using Patroni.Raft.Postgres.Provisioning;
using Xunit;
using static Patroni.Raft.UnitTests.StateMachine.TestCluster;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class ForeignTimelinesTests : IDisposable
{
    private readonly string root = Directory.CreateTempSubdirectory("timelines-").FullName;

    public void Dispose() => Directory.Delete(root, recursive: true);

    [Fact]
    public void A_timeline_is_unreached_while_only_its_history_file_is_there()
    {
        string wal = Directory.CreateDirectory(Path.Combine(root, "pg_wal")).FullName;
        var timelines = new ForeignTimelines(new()
        {
            Name = new("n"), Scope = "s", DataDir = root, StateDirectory = root, BinDir = "", ConnectAddress = new("h", 5432),
            PgPass = Path.Combine(root, "pgpass"), Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" },
        });
        File.WriteAllText(Path.Combine(wal, "000000020000000000000001"), "");
        Assert.Null(timelines.UnreachedFork(new(3)));

        File.WriteAllText(Path.Combine(wal, "00000003.history"), "1\t0/100\treason\n\n2\t0/200\treason\n");
        Assert.Equal(Fork(2, 0x200), timelines.UnreachedFork(new(3)));

        File.WriteAllText(Path.Combine(wal, "000000030000000000000001"), "");
        Assert.Null(timelines.UnreachedFork(new(3)));
    }
}
