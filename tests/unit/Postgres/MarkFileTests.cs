using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class MarkFileTests : IDisposable
{
    private readonly string directory = Directory.CreateTempSubdirectory("mark-").FullName;

    [Fact]
    public void A_promotion_marker_is_own_foreign_damaged_or_absent()
    {
        NodeName self = new("node 1"), other = new("node2");
        Incarnation life = new(0xabcdef);
        Assert.IsType<PromotionMarkFileState.None>(PromotionMarkFile.Read(directory, self, life));
        PromotionMarkFile mark = new(new(2, 4711), new(3), self, life);
        mark.Write(directory);
        Assert.Equal(mark, Assert.IsType<PromotionMarkFileState.Own>(PromotionMarkFile.Read(directory, self, life)).Mark);
        Assert.IsType<PromotionMarkFileState.Foreign>(PromotionMarkFile.Read(directory, other, life));
        Assert.IsType<PromotionMarkFileState.Foreign>(PromotionMarkFile.Read(directory, self, new(1)));
        string path = Path.Combine(directory, PromotionMarkFile.FileName);
        File.WriteAllText(path, File.ReadAllText(path)[..10]);
        Assert.IsType<PromotionMarkFileState.Damaged>(PromotionMarkFile.Read(directory, self, life));
        PromotionMarkFile.Remove(directory);
        Assert.IsType<PromotionMarkFileState.None>(PromotionMarkFile.Read(directory, self, life));
    }

    [Fact]
    public void That_a_tool_ended_with_0_is_known_for_one_run_of_the_machine_with_what_was_known_when_it_began()
    {
        FollowMark mark = new(new(2, 4711), new(3), 815);
        DirectoryWork.Begin(directory, DirectoryWorkKind.Rewind, "/data/x", "host:1");
        Assert.False(DirectoryWork.Find(directory, "/data/x")!.HasEnded);
        DirectoryWork.End(directory, DirectoryWorkKind.Rewind, "/data/x", "host:1", mark);
        DirectoryWork ended = DirectoryWork.Find(directory, "/data/x")!;
        Assert.Equal((DirectoryWorkKind.Rewind, true, mark), (ended.Kind, ended.HasEnded, ended.Mark));
        Assert.Null(DirectoryWork.Find(directory, "/data/y"));
        // After a power failure nobody knows whether what the tool wrote is on disk.
        string path = DirectoryWork.PathIn(directory), boot = File.ReadAllText("/proc/sys/kernel/random/boot_id").Trim();
        File.WriteAllText(path, File.ReadAllText(path).Replace(boot, Guid.Empty.ToString(), StringComparison.Ordinal));
        Assert.False(DirectoryWork.Find(directory, "/data/x")!.HasEnded);
        DirectoryWork.End(directory, DirectoryWorkKind.Rewind, "/data/x", "host:1", null);
        Assert.Null(DirectoryWork.Find(directory, "/data/x")!.Mark);
    }

    [Fact]
    public void The_mark_of_whom_a_replica_follows_is_its_own_copied_damaged_or_absent()
    {
        NodeName self = new("node 1"), other = new("node2");
        Incarnation life = new(0xabcdef);
        Assert.Null(FollowMarkFile.Read(directory, self, life));
        Assert.Null(FollowMarkFile.ReadCopied(directory));
        FollowMark mark = new(new(2, 4711), new(3), 815);
        FollowMarkFile.Write(directory, mark, self, life);
        Assert.Equal(mark, FollowMarkFile.Read(directory, self, life));
        Assert.Null(FollowMarkFile.Read(directory, other, life));
        Assert.Null(FollowMarkFile.Read(directory, self, new(1)));
        Assert.Equal(mark, FollowMarkFile.ReadCopied(directory));
        string path = Path.Combine(directory, FollowMarkFile.FileName);
        File.WriteAllText(path, File.ReadAllText(path)[..10]);
        Assert.Equal(new FollowMark(Epoch.None, default, 0), FollowMarkFile.Read(directory, self, life));
        Assert.Null(FollowMarkFile.ReadCopied(directory));
    }

    [Fact]
    public void A_mark_that_a_former_process_wrote_is_written_once_more_because_it_may_be_in_the_page_cache_only()
    {
        NodeName self = new("node 1");
        Incarnation life = new(0xabcdef);
        FollowMark mark = new(new(2, 4711), new(3), 815);
        string path = Path.Combine(directory, FollowMarkFile.FileName);
        FollowMarkFile.Write(directory, mark, self, life);
        // The same content, as another process left it: of a file removed here this one knows nothing any more.
        string content = File.ReadAllText(path);
        DurableFile.Delete(path);
        File.WriteAllText(path, content);
        File.SetLastWriteTimeUtc(path, DateTime.UnixEpoch);
        FollowMarkFile.Write(directory, mark, self, life);
        Assert.NotEqual(DateTime.UnixEpoch, File.GetLastWriteTimeUtc(path));
        // What this process wrote itself is not written again.
        File.SetLastWriteTimeUtc(path, DateTime.UnixEpoch);
        FollowMarkFile.Write(directory, mark, self, life);
        Assert.Equal(DateTime.UnixEpoch, File.GetLastWriteTimeUtc(path));
        Assert.Equal(mark, FollowMarkFile.Read(directory, self, life));
    }

    [Fact]
    public void The_state_directory_is_for_its_user_only_also_when_an_earlier_version_made_it()
    {
        const UnixFileMode own = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        string fresh = Path.Combine(directory, "fresh"), old = Path.Combine(directory, "old");
        Directory.CreateDirectory(old, own | UnixFileMode.GroupRead | UnixFileMode.GroupExecute | UnixFileMode.OtherRead | UnixFileMode.OtherExecute);
        Assert.Null(StateDirectory.Prepare(fresh));
        Assert.Null(StateDirectory.Prepare(old));
        Assert.Equal((own, own), (File.GetUnixFileMode(fresh), File.GetUnixFileMode(old)));
        Assert.NotNull(StateDirectory.Prepare("/proc/nowhere"));
    }

    [Fact]
    public void The_newest_wal_is_that_of_the_highest_timeline_of_a_segment_or_history_file()
    {
        Assert.Equal(default, DataDirectory.NewestWal(directory));
        string wal = Directory.CreateDirectory(Path.Combine(directory, "pg_wal")).FullName;
        Assert.Equal(default, DataDirectory.NewestWal(directory));
        Directory.CreateDirectory(Path.Combine(wal, "archive_status"));
        File.WriteAllText(Path.Combine(wal, "xlogtemp.4711"), "");
        File.WriteAllText(Path.Combine(wal, "000000020000000000000003"), "");
        Assert.Equal(new TimelineId(2), DataDirectory.NewestWal(directory));
        File.WriteAllText(Path.Combine(wal, "0000000A000000000000000F.partial"), "");
        Assert.Equal(new TimelineId(10), DataDirectory.NewestWal(directory));
        File.WriteAllText(Path.Combine(wal, "0000000B.history"), "");
        Assert.Equal(new TimelineId(11), DataDirectory.NewestWal(directory));
    }

    [Fact]
    public void Data_is_unused_until_a_checkpoint_follows_the_one_that_ended_its_initialization()
    {
        NodeName self = new("a");
        Incarnation life = new(0xabcdef);
        ControlData control = Control("shut down", "0/1700028");

        Assert.False(UnusedData.IsUnused(directory, control, self, life));
        UnusedData.Mark(directory, control, self, life);
        Assert.True(UnusedData.IsUnused(directory, control, self, life));
        Assert.False(UnusedData.IsUnused(directory, control, new("b"), life));
        Assert.False(UnusedData.IsUnused(directory, control, self, new(1)));
        Assert.False(UnusedData.IsUnused(directory, Control("in production", "0/1700028"), self, life));
        Assert.False(UnusedData.IsUnused(directory, Control("shut down", "0/17000A0"), self, life));
    }

    [Fact]
    public void An_incarnation_belongs_to_one_node_and_is_drawn_anew()
    {
        NodeName self = new("a");
        Assert.Equal(Incarnation.None, DataIncarnation.Read(directory, self));
        Incarnation first = DataIncarnation.ReadOrDraw(directory, self);
        Assert.NotEqual(Incarnation.None, first);
        Assert.Equal(first, DataIncarnation.ReadOrDraw(directory, self));
        Assert.Equal(Incarnation.None, DataIncarnation.Read(directory, new("b")));
        Assert.NotEqual(first, DataIncarnation.Draw(directory, self));
    }

    private static ControlData Control(string state, string checkpoint) => ControlData.Parse(
        ControlDataTests.Sample.Replace("shut down", state).Replace("location:           0/1500718", $"location:           {checkpoint}"), 15, out _)!;

    [Fact]
    public void A_directory_that_was_only_looked_at_is_not_managed_and_one_that_was_made_or_adopted_is()
    {
        NodeName self = new("a"), other = new("b");
        Assert.False(DataIncarnation.IsManaged(directory, self));
        Incarnation life = DataIncarnation.ReadOrDraw(directory, self);
        Assert.False(DataIncarnation.IsManaged(directory, self));
        DataIncarnation.Mark(directory, self);
        Assert.Equal((true, life), (DataIncarnation.IsManaged(directory, self), DataIncarnation.Read(directory, self)));
        Assert.False(DataIncarnation.IsManaged(directory, other));
        DataIncarnation.Unmark(directory, self);
        Assert.Equal((false, life), (DataIncarnation.IsManaged(directory, self), DataIncarnation.Read(directory, self)));
        // initdb, a clone and a rewind begin a new life of it.
        DataIncarnation.Draw(directory, self);
        Assert.True(DataIncarnation.IsManaged(directory, self));
        // Of a file from before the mark, two lines: what only managed directories have tells.
        life = new(7);
        File.WriteAllText(Path.Combine(directory, DataIncarnation.FileName), $"{life}\na\n");
        Assert.Equal((false, life), (DataIncarnation.IsManaged(directory, self), DataIncarnation.Read(directory, self)));
        new PromotionMarkFile(new(1, 2), new(1), other, life).Write(directory);
        Assert.False(DataIncarnation.IsManaged(directory, self));
        new PromotionMarkFile(new(1, 2), new(1), self, life).Write(directory);
        Assert.True(DataIncarnation.IsManaged(directory, self));
        PromotionMarkFile.Remove(directory);
        FollowMarkFile.Write(directory, new(new(1, 2), new(1), 3), self, life);
        Assert.True(DataIncarnation.IsManaged(directory, self));
        File.Delete(Path.Combine(directory, FollowMarkFile.FileName));
        Assert.False(DataIncarnation.IsManaged(directory, self));
        UnusedData.Mark(directory, Control("shut down", "0/1700028"), self, life);
        Assert.True(DataIncarnation.IsManaged(directory, self));
    }

    /// <summary>Epochs are places in the log of one Raft group; the same group remembers its own, also when the cluster was removed.</summary>
    [Fact]
    public void What_a_directory_says_of_promotions_goes_when_another_group_adopts_it()
    {
        NodeName self = new("a");
        DataIncarnation.Mark(directory, self, "one");
        Incarnation life = DataIncarnation.Read(directory, self);
        new PromotionMarkFile(new(1, 900), new(1), self, life).Write(directory);
        FollowMarkFile.Write(directory, new(new(1, 900), new(1), 3), self, life);
        DataIncarnation.Unmark(directory, self);
        Assert.Equal("one", DataIncarnation.GroupOf(directory, self));
        DataIncarnation.Mark(directory, self, "one");
        DataIncarnation.Mark(directory, self);
        Assert.IsType<PromotionMarkFileState.Own>(PromotionMarkFile.Read(directory, self, life));
        Assert.NotNull(FollowMarkFile.Read(directory, self, life));

        DataIncarnation.Mark(directory, self, "two");
        Assert.IsType<PromotionMarkFileState.None>(PromotionMarkFile.Read(directory, self, life));
        Assert.Null(FollowMarkFile.Read(directory, self, life));
        Assert.Equal((true, life, "two"),
            (DataIncarnation.IsManaged(directory, self), DataIncarnation.Read(directory, self), DataIncarnation.GroupOf(directory, self)));
    }

    [Fact]
    public void Unfinished_work_is_found_for_its_directory_only_and_a_damaged_mark_has_no_known_kind()
    {
        DirectoryWork.Begin(directory, DirectoryWorkKind.Rewind, "/data/x", "host:1\nevil");
        DirectoryWork? work = DirectoryWork.Find(directory, "/data/x");
        Assert.Equal((DirectoryWorkKind.Rewind, "host:1 evil"), (work!.Kind, work.Source));
        Assert.Null(DirectoryWork.Find(directory, "/data/y"));
        foreach (string damaged in new[] { "", "Rew", "Rewind\n1\nhost:1\n/dat", "1\n1\nhost:1\n/data/x\n", "Clone\n99999999999999\nhost:1\n/data/x\n" })
        {
            File.WriteAllText(DirectoryWork.PathIn(directory), damaged);
            Assert.Equal(DirectoryWorkKind.Unknown, DirectoryWork.Find(directory, "/data/x")!.Kind);
        }
        DirectoryWork.Abandon(directory);
        Assert.Null(DirectoryWork.Find(directory, "/data/x"));
    }

    [Fact]
    public void The_end_of_work_flushes_also_the_wal_directory_and_the_tablespaces_elsewhere()
    {
        string data = Path.Combine(directory, "data"), spaces = Directory.CreateDirectory(Path.Combine(data, "pg_tblspc")).FullName;
        foreach ((string link, string target) in new[] { (Path.Combine(data, "pg_wal"), "wal"), (Path.Combine(spaces, "16384"), "space") })
            File.CreateSymbolicLink(link, Directory.CreateDirectory(Path.Combine(directory, target)).FullName);
        File.CreateSymbolicLink(Path.Combine(spaces, "16385"), Path.Combine(directory, "gone"));
        Assert.Equal([data, Path.Combine(spaces, "16384"), Path.Combine(data, "pg_wal")], DirectoryWork.Places(data));
        DirectoryWork.Begin(directory, DirectoryWorkKind.Clone, data, "a");
        DirectoryWork.Complete(directory, data);
        Assert.Null(DirectoryWork.Find(directory, data));
    }

    [Fact]
    public void Durable_files_are_private_and_replaced_whole()
    {
        string path = Path.Combine(directory, "secret");
        Assert.True(DurableFile.WriteIfChanged(path, "one"));
        Assert.False(DurableFile.WriteIfChanged(path, "one"));
        Assert.True(DurableFile.WriteIfChanged(path, "two"));
        Assert.Equal("two", File.ReadAllText(path));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
        Assert.Single(Directory.GetFiles(directory));
    }

    public void Dispose() => Directory.Delete(directory, recursive: true);
}
