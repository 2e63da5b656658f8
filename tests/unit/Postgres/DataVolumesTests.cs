using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Data, WAL and a tablespace each have a volume. The mount tables are files of the test.</summary>
public sealed class DataVolumesTests : IDisposable
{
    private static readonly string[] All = ["data volume", "wal", "space"];
    private readonly string root = Directory.CreateTempSubdirectory("volumes").FullName;
    private readonly DataVolumes volumes;

    public DataVolumesTests()
    {
        foreach (string directory in (string[])["raft", "data volume/pg/pg_tblspc", "wal/pg", "space/pg/PG_15_202209061"])
            Directory.CreateDirectory(In(directory));
        File.WriteAllText(In("data volume/pg/PG_VERSION"), "15\n");
        File.WriteAllText(In("wal/pg/000000010000000000000001"), "");
        File.CreateSymbolicLink(In("data"), "data volume/pg");
        File.CreateSymbolicLink(In("data/pg_wal"), In("wal/pg"));
        File.CreateSymbolicLink(In("data/pg_tblspc/16384"), In("space/pg"));
        WriteTable("mounts", All);
        volumes = new(In("raft"), new(In("mounts"), In("fstab")));
        AttachedDirectories.Learn(Settings, 1, 15);
    }

    private PostgresSettings Settings => new()
    {
        Name = new("a"), Scope = "s", DataDir = In("data"), StateDirectory = In("state"), ConnectAddress = new("h", 5432), PgPass = In("pgpass"),
        Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" },
    };

    public void Dispose() => Directory.Delete(root, recursive: true);

    [Theory]
    [InlineData("data volume", true)]
    [InlineData("wal", true)]
    [InlineData("space", true)]
    [InlineData("data volume", false)]
    [InlineData("wal", false)]
    [InlineData("space", false)]
    public void Unmounted_volume_is_named_with_the_file_that_lists_it(string volume, bool isInFstab)
    {
        if (isInFstab) WriteTable("fstab", All);
        else Assert.True(volumes.Record(Settings.DataDir));
        Assert.Null(volumes.WhyMissing(Settings));

        Unmount(volume);
        string? reason = volumes.WhyMissing(Settings);
        Assert.StartsWith(In(volume) + " ", reason, StringComparison.Ordinal);
        string source = isInFstab ? In("fstab") : In($"raft/{DataVolumes.FileName}");
        Assert.Contains(source, reason, StringComparison.Ordinal);

        File.Delete(source);
        Assert.Null(volumes.WhyMissing(Settings));
    }

    [Fact]
    public void Emptied_data_directory_is_cloned_only_while_the_WAL_volume_is_mounted()
    {
        volumes.Record(Settings.DataDir);
        Directory.Delete(In("data volume/pg"), recursive: true);
        Assert.Null(volumes.WhyMissing(Settings));
        Unmount("wal");
        Assert.StartsWith(In("wal") + " ", volumes.WhyMissing(Settings), StringComparison.Ordinal);
    }

    [Fact]
    public void Files_that_were_moved_off_a_volume_do_not_need_it()
    {
        volumes.Record(Settings.DataDir);
        WriteTable("mounts", []);
        Assert.Null(volumes.WhyMissing(Settings));
    }

    [Fact]
    public void Comments_and_mount_points_with_a_similar_name_are_ignored()
    {
        File.WriteAllText(In("fstab"), $"#/dev/a {In("wal")} ext4\n/dev/b {In("wa")} ext4\n/dev/c none swap\n");
        Unmount("wal");
        Assert.Null(volumes.WhyMissing(Settings));
    }

    private string In(string name) => Path.Combine(root, name);

    private void Unmount(string volume)
    {
        Directory.Move(In(volume), In(volume + ".hidden"));
        Directory.CreateDirectory(In(volume));
        WriteTable("mounts", All.Except([volume]));
    }

    private void WriteTable(string file, IEnumerable<string> points) => File.WriteAllLines(In(file),
        points.Select(In).Prepend("/").Select(static point => $"/dev/a\t{point.Replace(" ", @"\040", StringComparison.Ordinal)} ext4 rw 0 0"));
}
