using System.Buffers.Binary;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>The WAL directory and the tablespaces go with their data directory, and nothing goes that is not provably its own.</summary>
public sealed class AttachedDirectoriesTests : IDisposable
{
    private const ulong System = 7_301_234_567_890_123_456;
    private readonly string root = Directory.CreateTempSubdirectory("attached-").FullName;
    private readonly PostgresSettings settings;
    private readonly InstanceController controller;

    public AttachedDirectoriesTests()
    {
        settings = new()
        {
            Name = new("a"), Scope = "test", DataDir = Path.Combine(root, "data"), StateDirectory = Path.Combine(root, "state"), BinDir = "/nonexistent",
            Port = 5432,
            ConnectAddress = new("127.0.0.1", 5432), PgPass = Path.Combine(root, "pgpass"),
            Superuser = new() { Username = "postgres" }, Replication = new() { Username = "replicator" },
        };
        controller = new(settings.DataDir, "/nonexistent/postgres", Path.Combine(root, "log"), NullLogger<InstanceController>.Instance);
    }

    private string Wal => Path.Combine(root, "wal");
    private string Space => Path.Combine(root, "space");

    public void Dispose()
    {
        controller.Dispose();
        Directory.Delete(root, recursive: true);
    }

    private VerifiedStopped Proof => controller.VerifyStopped()!;

    [Theory]
    [InlineData(".wal-g/prefetch/running")]
    [InlineData("walg_data/walg_archive_status")]
    [InlineData(".wal-e/prefetch")]
    [InlineData("pgsql_tmp.unarchived-wal")]
    public void Directories_of_archiving_tools_are_removed_with_the_WAL(string directory)
    {
        Make();
        Directory.CreateDirectory(Path.Combine(Wal, directory));
        AttachedDirectories.Learn(settings, System, 15);
        DataDirectory.Wipe(settings, Proof, Permits.Remove);
        Assert.Empty(Directory.EnumerateFileSystemEntries(Wal));
    }

    [Fact]
    public void Damaged_segment_that_the_agent_has_renamed_is_removed_with_the_WAL()
    {
        Make();
        File.WriteAllText(Path.Combine(Wal, "damaged-000000010000000000000003"), "");
        AttachedDirectories.Learn(settings, System, 15);
        DataDirectory.Wipe(settings, Proof, Permits.Remove);
        Assert.Empty(Directory.EnumerateFileSystemEntries(Wal));
    }

    [Fact]
    public void Directory_that_is_set_aside_stays_complete_and_is_never_pruned()
    {
        List<string> kept = [];
        void MakeOwn()
        {
            Make();
            Directory.Delete(Path.Combine(Space, "PG_14_202107181"), recursive: true);
        }
        for (int i = 0; i < 3; i++)
        {
            MakeOwn();
            // The names have a resolution of one millisecond.
            SpinWait.SpinUntil(() => !kept.Exists(path => path.EndsWith(FailedDirectories.Stamp(), StringComparison.Ordinal)));
            kept.Add(KeptDirectories.SetAside(settings, Proof, Permits.SetAside));
            Assert.All([settings.DataDir, Wal, Space], static place => Assert.Empty(Directory.EnumerateFileSystemEntries(place)));
        }
        MakeOwn();
        Assert.Throws<IOException>(() => KeptDirectories.SetAside(settings, Proof, Permits.SetAside));
        DataDirectory.Wipe(settings, Proof, Permits.Remove);

        Assert.All(kept, static copy => Assert.True(File.Exists(Path.Combine(copy, "pg_wal", "000000010000000000000001"))));
        Assert.All(kept, static copy => Assert.True(Directory.Exists(Path.Combine(copy, "pg_tblspc", "16384", "PG_15_202209061"))));
    }

    [Fact]
    public void Nothing_is_moved_or_removed_without_the_matching_permit_or_beside_foreign_files()
    {
        Make();
        Assert.Throws<InvalidOperationException>(() => DataDirectory.Wipe(settings, Proof, Permits.SetAside));
        Assert.Throws<IOException>(() => DataDirectory.ClearForClone(settings, Proof));
        Assert.Contains(Space, Assert.Throws<IOException>(() => KeptDirectories.SetAside(settings, Proof, Permits.SetAside)).Message);
        Assert.True(File.Exists(Path.Combine(settings.DataDir, "pg_wal", "000000010000000000000001")));
    }

    private static void Segment(string directory, ulong system, string name = "000000010000000000000001")
    {
        Directory.CreateDirectory(Path.Combine(directory, "archive_status"));
        byte[] page = new byte[8192];
        BinaryPrimitives.WriteUInt16LittleEndian(page, 0xD110);
        BitConverter.TryWriteBytes(page.AsSpan(24), system);
        File.WriteAllBytes(Path.Combine(directory, name), page);
    }

    /// <summary>A database with a WAL directory and a tablespace elsewhere.</summary>
    private void Make(ulong system = System, bool work = false)
    {
        Directory.CreateDirectory(Path.Combine(settings.DataDir, "pg_tblspc"));
        File.WriteAllText(Path.Combine(settings.DataDir, "PG_VERSION"), "15\n");
        Segment(Wal, system);
        Directory.CreateDirectory(Path.Combine(Space, "PG_15_202209061", "5"));
        Directory.CreateDirectory(Path.Combine(Space, "PG_14_202107181", "5"));
        File.CreateSymbolicLink(Path.Combine(settings.DataDir, "pg_wal"), Wal);
        File.CreateSymbolicLink(Path.Combine(settings.DataDir, "pg_tblspc", "16384"), Space);
        if (work) DirectoryWork.Begin(settings.StateDirectory, DirectoryWorkKind.Initialize, settings.DataDir, "initdb");
    }

    [Fact]
    public void They_are_cleared_with_their_data_directory()
    {
        Make();
        AttachedDirectories.Learn(settings, System, 15);
        File.WriteAllText(Path.Combine(Wal, AttachedDirectories.ProbeName), "");
        DataDirectory.Wipe(settings, Proof, Permits.Remove);
        Assert.Empty(Directory.EnumerateFileSystemEntries(Wal));
        // What another major version keeps there stays.
        Assert.Equal(["PG_14_202107181"], Directory.EnumerateFileSystemEntries(Space).Select(Path.GetFileName));
    }

    /// <summary>The data directory was moved away to keep it, or its disk is not mounted: the tablespaces are the only ones there are.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void They_are_not_reused_where_the_data_are_gone_already(bool isMountPoint)
    {
        Make();
        AttachedDirectories.Learn(settings, System, 15);
        Directory.Move(settings.DataDir, settings.DataDir + ".old");
        if (isMountPoint) Directory.CreateDirectory(settings.DataDir);

        string refusal = Assert.Throws<IOException>(() => DataDirectory.Wipe(settings, Proof, Permits.Remove)).Message;

        Assert.Contains($"{Space}/PG_15_202209061, {Wal}", refusal);
        Assert.Equal(refusal, DataDirectory.MoveAttached(settings));
        Assert.True(File.Exists(Path.Combine(settings.DataDir + ".old", "pg_wal", "000000010000000000000001")));
        Assert.True(Directory.Exists(Path.Combine(settings.DataDir + ".old", "pg_tblspc", "16384", "PG_15_202209061", "5")));
    }

    [Fact]
    public void Without_a_record_nothing_that_is_there_is_touched()
    {
        Segment(Wal, System);
        AttachedDirectories.Claim(settings, 15, Wal, [Space]);
        Assert.Equal([Space], AttachedDirectories.Read(settings).Select(static d => d.Path));
        DataDirectory.Wipe(settings, Proof, Permits.Remove);
        Assert.NotEmpty(Directory.EnumerateFiles(Wal));
    }

    [Fact]
    public void What_a_tool_left_that_was_killed_is_cleared()
    {
        AttachedDirectories.Claim(settings, 15, Wal, [Space]);
        Segment(Wal, 1);
        Directory.CreateDirectory(Path.Combine(Space, "PG_15_202209061"));
        DataDirectory.Wipe(settings, Proof, Permits.Remove);
        Assert.Empty(Directory.EnumerateFileSystemEntries(Wal));
        Assert.Empty(Directory.EnumerateFileSystemEntries(Space));
    }

    [Theory]
    [InlineData("notes.txt")]
    [InlineData("000000010000000000000001.gz")]
    public void A_wal_directory_with_anything_else_in_it_is_a_refusal_and_nothing_was_touched(string stranger)
    {
        Make();
        AttachedDirectories.Learn(settings, System, 15);
        File.WriteAllText(Path.Combine(Wal, stranger), "mine");
        IOException refused = Assert.Throws<IOException>(() => DataDirectory.Wipe(settings, Proof, Permits.Remove));
        Assert.Contains(stranger, refused.Message);
        Assert.Contains(Wal, refused.Message);
        Assert.True(File.Exists(Path.Combine(settings.DataDir, "PG_VERSION")));
        Assert.Equal(3, Directory.EnumerateFileSystemEntries(Wal).Count());
        Assert.True(Directory.Exists(Path.Combine(Space, "PG_15_202209061", "5")));
        // Nor does anything say that the data are half done: they can be started again.
        Assert.Null(DirectoryWork.Find(settings.StateDirectory, settings.DataDir));
    }

    [Fact]
    public void Wal_of_another_database_is_a_refusal()
    {
        Make();
        AttachedDirectories.Learn(settings, System, 15);
        Directory.Delete(settings.DataDir, recursive: true);
        Segment(Wal, 4711, "000000010000000000000002");
        Assert.Contains("4711", Assert.Throws<IOException>(() => DataDirectory.Wipe(settings, Proof, Permits.Remove)).Message);
        Assert.Equal(2, Directory.EnumerateFiles(Wal).Count());
    }

    [Fact]
    public void A_location_that_another_cluster_took_over_is_left_alone()
    {
        Make();
        AttachedDirectories.Learn(settings, System, 15);
        Directory.Delete(settings.DataDir, recursive: true);
        string version = Path.Combine(Space, "PG_15_202209061");
        // Made before the other is removed: else the file system gives it the same inode.
        Directory.CreateDirectory(version + ".new");
        Directory.Delete(version, recursive: true);
        Directory.Move(version + ".new", version);
        Directory.Delete(Wal, recursive: true);
        DataDirectory.Wipe(settings, Proof, Permits.Remove);
        Assert.True(Directory.Exists(version));
    }

    [Fact]
    public void Failures_are_moved_away_whole_and_the_last_two_are_kept()
    {
        File.WriteAllText(Path.Combine(root, "data.failed-by-hand"), "");
        string foreign = Path.Combine(root, "data.failed-20200101000000000");
        Directory.CreateDirectory(foreign);
        string first = "";
        for (int i = 0; i < 5; i++)
        {
            Make(work: true);
            (string? moved, string? error) = DataDirectory.MoveAway(settings, Proof);
            Assert.Null(error);
            Assert.True(File.Exists(Path.Combine(moved!, "pg_wal", "000000010000000000000001")));
            Assert.True(Directory.Exists(Path.Combine(moved!, "pg_tblspc", "16384", "PG_15_202209061")));
            Assert.False(Directory.Exists(Wal));
            Assert.Equal(["PG_14_202107181"], Directory.EnumerateFileSystemEntries(Space).Select(Path.GetFileName));
            if (i == 0) first = moved!;
        }
        Assert.False(Directory.Exists(first));
        Assert.True(Directory.Exists(foreign));
        Assert.Equal(3, Directory.EnumerateDirectories(root, "data.failed-*").Count());
        Assert.Equal(2, Directory.EnumerateDirectories(root, "wal.failed-*").Count());
        Assert.Equal(2, Directory.EnumerateDirectories(root, "space.failed-*").Count());
    }

    [Fact]
    public void Of_a_method_of_the_users_own_the_first_failure_is_kept_too()
    {
        string first = "";
        for (int i = 0; i < 5; i++)
        {
            Make();
            DirectoryWork.Begin(settings.StateDirectory, DirectoryWorkKind.Initialize, settings.DataDir, "restore");
            string moved = DataDirectory.MoveAway(settings, Proof).MovedTo!;
            if (i == 0) first = moved;
        }
        Assert.True(File.Exists(Path.Combine(first, "pg_wal", "000000010000000000000001")));
        Assert.True(Directory.Exists(Path.Combine(first, "pg_tblspc", "16384", "PG_15_202209061")));
        Assert.Equal(3, Directory.EnumerateDirectories(root, "data.failed-*").Count());
    }

    [Theory]
    [InlineData("initdb", false, false)]
    [InlineData("pgbackrest", true, false)]
    [InlineData("mine", false, true)]
    public void A_tablespace_that_cannot_be_moved_is_kept_if_it_may_be_the_only_copy(string method, bool isRepeatable, bool isKept)
    {
        Make();
        // No user can move this tablespace, because the name with the suffix is too long.
        string location = Path.Combine(root, new string('x', 250)), version = Path.Combine(location, "PG_15_202209061");
        Directory.CreateDirectory(version);
        File.CreateSymbolicLink(Path.Combine(settings.DataDir, "pg_tblspc", "16385"), location);
        DirectoryWork.Begin(settings.StateDirectory, DirectoryWorkKind.Initialize, settings.DataDir, method);
        var custom = new CustomBootstrap { Name = method, Command = "", IsRepeatable = isRepeatable };

        string? error = DataDirectory.MoveAway(settings with { CustomBootstrap = custom }, Proof).Error;

        Assert.Equal((isKept, isKept), (error is not null, DataDirectory.MoveAttached(settings) is not null));
        Assert.Equal(isKept, Directory.Exists(version));
    }

    [Fact]
    public void Dying_between_the_two_moves_leaves_the_rest_to_the_next_attempt()
    {
        AttachedDirectories.Claim(settings, 15, Wal, [Space]);
        Make(work: true);
        Directory.Move(settings.DataDir, settings.DataDir + ".failed-20260101000000000");
        Assert.Null(DataDirectory.MoveAttached(settings));
        Assert.False(Directory.Exists(Wal));
        Assert.Equal(["PG_14_202107181"], Directory.EnumerateFileSystemEntries(Space).Select(Path.GetFileName));
        Assert.Single(Directory.EnumerateDirectories(root, "wal.failed-*"));
    }

    [Fact]
    public void A_damaged_record_proves_nothing()
    {
        Segment(Wal, System);
        Directory.CreateDirectory(settings.StateDirectory);
        File.WriteAllText(Path.Combine(settings.StateDirectory, AttachedDirectories.FileName), $"wal x 15 {Wal}\nwal 1 15 relative\ngarbage\n");
        Assert.Empty(AttachedDirectories.Read(settings));
        DataDirectory.Wipe(settings, Proof, Permits.Remove);
        Assert.NotEmpty(Directory.EnumerateFiles(Wal));
    }
}
