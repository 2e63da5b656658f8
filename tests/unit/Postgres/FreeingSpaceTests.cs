using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using static Patroni.Raft.UnitTests.StateMachine.ArchiveViews;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Of the segments 1 to 6, number 3 waits for the archiver, 4 has no mark, and 6 has the checkpoint.</summary>
public sealed class FreeingSpaceTests : IDisposable
{
    private readonly string root = Directory.CreateTempSubdirectory("space-").FullName;

    public FreeingSpaceTests()
    {
        Touch("global/pg_control");
        for (int segment = 1; segment <= 6; segment++)
        {
            Touch($"pg_wal/00000001{segment:X16}");
            if (segment != 4) Touch($"pg_wal/archive_status/00000001{segment:X16}.{(segment == 3 ? "ready" : "done")}");
        }
    }

    public void Dispose() => Directory.Delete(root, recursive: true);

    [Fact]
    public void Only_archived_segments_before_the_checkpoint_are_deleted()
    {
        Assert.Equal(Files(1, 1, 2) + Files(1, 5, 5), RemoveAll(new(Archives: true, false, 0)));
        Assert.Equal(Files(1, 4, 4), RemoveAll(new(Archives: false, false, 0)));
        Assert.Equal("36", string.Concat(Directory.GetFiles($"{root}/pg_wal").Select(static path => path[^1]).Order()));
    }

    [Fact]
    public void The_summarizer_and_a_backup_label_keep_their_wal()
    {
        Touch($"pg_wal/summaries/00000001{In(1):X16}{In(2):X16}.summary");
        Assert.Equal(Files(1, 1, 1), RemoveAll(new(true, Summarizes: true, 0)));
        Touch("backup_label");
        Assert.True(RemoveAll(new(true, false, 0)).IsEmpty);
    }

    [Fact]
    public void An_unreadable_slot_is_an_error()
    {
        File.WriteAllBytes(Touch("pg_replslot/damaged/state"), new byte[200]);
        Assert.Throws<IOException>(() => SlotDirectories.Read(root).ToList());
    }

    [Fact]
    public void Temporary_files_are_deleted_only_while_the_server_is_stopped()
    {
        string[] temporary = [Touch("base/pgsql_tmp/pgsql_tmp7.0"), Touch("base/pgsql_tmp/pgsql_tmp7.1.fileset/0"), Touch("pg_wal/RECOVERYXLOG")];
        string mark = Touch("base/pgsql_tmp/pgsql_tmp.patroni.raft.copy");
        TemporaryFiles.Remove(root, static () => false);
        Assert.Equal(temporary, temporary.Where(File.Exists));
        TemporaryFiles.Remove(root, static () => true);
        Assert.Equal([mark], temporary.Append(mark).Where(File.Exists));
    }

    [Theory]
    [InlineData(20, 0)]
    [InlineData(8192, SegmentBytes - 8192)]
    [InlineData(SegmentBytes, 0)]
    public void A_restored_segment_names_its_size_and_stays_while_space_is_free(int length, long missing)
    {
        string restored = Touch("pg_wal/RECOVERYXLOG");
        byte[] content = [.. new byte[32], .. BitConverter.GetBytes(SegmentBytes), .. new byte[SegmentBytes]];
        File.WriteAllBytes(restored, content[..length]);
        TemporaryFiles.RemoveFailedRestore(root);
        TemporaryFiles.RemoveFailedRestore(Path.Combine(root, "absent"));
        Assert.Equal(missing, TemporaryFiles.MissingBytes(restored));
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(7, false)]
    [InlineData(0, false)]
    public void A_segment_is_recycled_if_its_first_page_is_from_before_the_checkpoint(long pageSegment, bool isRecycled)
    {
        File.WriteAllBytes(Touch($"pg_wal/00000001{7:X16}"), [.. new byte[8], .. BitConverter.GetBytes(pageSegment * SegmentBytes)]);
        Assert.Equal(isRecycled, new RecycledSegments(root, Control()).Exist);
    }

    private WalSet RemoveAll(WalRetention retention) => new OldSegments(root, Control(), retention).Remove(Files(1, 0, 99));

    private static ControlData Control()
    {
        string text = File.ReadAllText(Path.Combine(RepositoryFiles.Root, "tests/unit/Postgres/Recorded/pg_controldata-17.txt"));
        return ControlData.Parse(text, 17, out _)! with { CheckpointRedo = new(In(6)), CheckpointTimeline = new(1), WalSegmentSizeBytes = SegmentBytes };
    }

    private string Touch(string name)
    {
        string path = Path.Combine(root, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, "");
        return path;
    }
}
