using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using static Patroni.Raft.UnitTests.StateMachine.ArchiveViews;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>A primary writes segment 5. Between two looks, its files change as PostgreSQL or an operator changes them.</summary>
public sealed class DeletedWalMonitorTests : IDisposable
{
    private readonly string root = Directory.CreateTempSubdirectory("deleted-wal-").FullName;
    private readonly WalBacklog backlog;
    private readonly DeletedWalMonitor monitor = new();

    public DeletedWalMonitorTests()
    {
        var settings = new PostgresSettings
        {
            Name = new("a"), Scope = "test", DataDir = root, StateDirectory = Path.Combine(root, "state"), BinDir = "/nonexistent",
            Port = 5432, ConnectAddress = new("127.0.0.1", 5432), PgPass = Path.Combine(root, "pgpass"),
            Superuser = new() { Username = "postgres" }, Replication = new() { Username = "replicator" },
        };
        backlog = new(settings, 1, SegmentBytes);
        Directory.CreateDirectory(Marks);
        File.WriteAllText(Segment, "");
        Assert.Equal(Files(1, 0, 4), Archived(writing: 5));
    }

    private string Marks => Path.Combine(root, "pg_wal", "archive_status");
    private string Segment => Path.Combine(root, "pg_wal", "000000010000000000000005");
    private string Mark => Path.Combine(Marks, Path.GetFileName(Segment));

    public void Dispose()
    {
        monitor.Look(new(1, SegmentBytes, new(1)), backlog, static () => { });
        Directory.Delete(root, recursive: true);
    }

    [Fact]
    public void A_segment_that_is_archived_and_removed_at_once_is_no_loss()
    {
        File.WriteAllText(Mark + ".ready", "");
        File.Move(Mark + ".ready", Mark + ".done");
        File.Delete(Segment);
        File.Delete(Mark + ".done");

        Assert.Equal((Files(1, 0, 5), default(WalSet)), (Archived(writing: 6), backlog.Deleted()));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_deleted_segment_is_not_archived(bool isMarkRemoved)
    {
        File.WriteAllText(Mark + ".ready", "");
        File.Delete(Segment);
        if (isMarkRemoved) File.Delete(Mark + ".ready");

        Assert.Equal((Files(1, 0, 4), Files(1, 5, 5)), (Archived(writing: 6), backlog.Deleted()));
    }

    [Fact]
    public void A_deletion_is_seen_while_the_primary_does_not_answer()
    {
        File.WriteAllText(Mark + ".ready", "");
        monitor.Look(new(1, SegmentBytes, new(1)) { MayBeWriting = true }, backlog, static () => { });
        File.Delete(Segment);
        File.Delete(Mark + ".ready");

        Assert.Equal((Files(1, 0, 4), Files(1, 5, 5)), (Archived(writing: 6), backlog.Deleted()));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_segment_that_was_deleted_with_the_directory_of_marks_is_not_archived(bool isSeenMissing)
    {
        File.Delete(Segment);
        Directory.Delete(Marks);
        if (isSeenMissing) Archived(writing: 5);
        Directory.CreateDirectory(Marks);

        Assert.Equal((Files(1, 0, 4), Files(1, 5, 5)), (Archived(writing: 6), backlog.Deleted()));
    }

    [Fact]
    public void A_segment_that_only_lost_its_mark_goes_to_the_backlog()
    {
        File.WriteAllText(Mark + ".ready", "");
        Directory.Delete(Marks, recursive: true);

        Assert.Equal((Files(1, 0, 4), default(WalSet)), (Archived(writing: 6), backlog.Deleted()));
        Assert.Equal([Path.GetFileName(Segment)], backlog.Names());
    }

    private WalSet Archived(long writing)
    {
        WalSet passed = backlog.Passed(new(1), writing);
        var order = new ArchiveOrder(1, SegmentBytes, new(1)) { Writing = SegmentRange.Of(new(1), writing), Unconfirmed = Files(1, 5, writing - 1) };
        monitor.Look(order, backlog, static () => { });
        return backlog.Archived(passed);
    }
}
