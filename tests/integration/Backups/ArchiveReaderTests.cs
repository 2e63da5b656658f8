using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.StateMachine.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>Listings by real pgBackRest of a repository with many directories. No server runs.</summary>
public sealed class ArchiveReaderTests : IDisposable
{
    // An archive directory has four segments of this size.
    private const int SegmentBytes = 1 << 30;

    private readonly string root = Directory.CreateTempSubdirectory("reader").FullName;
    private readonly PgBackRest tool;

    public ArchiveReaderTests()
    {
        tool = new(new BackupRepository($"{root}#1", root, "main"));
        tool.SaveOptions($"repo1-path={root}\n");
        tool.Configure(root);
    }

    public void Dispose() => Directory.Delete(root, recursive: true);

    [Fact]
    public async Task Only_a_reading_without_the_cache_lists_old_directories_again()
    {
        string Segment(int number) => $"archive/main/15-1/00000001{number / 4:X8}/00000001{number / 4:X8}{number % 4:X8}-{new string('0', 40)}.lz4";
        foreach (int number in Enumerable.Range(1, 199)) Write(Segment(number), number == 30 ? "" : "WAL");
        Write("archive/main/15-1/0000000100000003/a}\"stray\" file", "text");
        async Task<string> ReadAsync(ArchiveCache cache) => $"{(await new ArchiveReader(tool, "15-1", SegmentBytes) { Cache = cache }
            .ReadAsync("0000000100000031", withOlder: true, null, default)).Segments}";
        var cache = new ArchiveCache();
        Assert.Equal("1:1-29 1:31-199", await ReadAsync(cache));

        foreach (int number in new[] { 1, 50, 190 }) File.Delete(Path.Combine(root, Segment(number)));
        Write(Segment(200), "WAL");
        Assert.Equal("1:2-29 1:31-189 1:191-200", await ReadAsync(cache));
        Assert.Equal("1:2-29 1:31-49 1:51-189 1:191-200", await ReadAsync(new()));
    }

    [Fact]
    public async Task The_prefixes_for_an_object_store_list_each_file_once()
    {
        string[] directories = [.. Enumerable.Range(0, 60).Select(static number => $"{1 + (number / 40):X8}{number:X8}")];
        string[] files = [.. directories.Select(static name => $"{name}/{name}00000001")];
        foreach (string file in files) Write($"archive/{file}", "WAL");

        List<string> listed = [];
        foreach (string prefix in ArchiveReader.PrefixesOf(directories, limit: 20))
        {
            int before = listed.Count;
            await tool.ListAsync("archive", recurses: true, entry =>
            {
                if (entry.Bytes is not null) listed.Add(entry.Name);
            }, default, prefix);
            Assert.InRange(listed.Count - before, 1, 20);
        }

        Assert.Equal(files, listed);
    }

    [Fact]
    public async Task The_clusters_own_history_gives_the_same_paths_as_the_archived_files()
    {
        Write($"archive/main/15-1/0000000100000000/000000010000000000000001-{new string('0', 40)}.lz4", "WAL");
        // Timeline 3 is no ancestor of the later ones.
        static string History(int timeline) => string.Concat(Enumerable.Range(1, timeline - 1).Where(static parent => parent != 3)
            .Select(static parent => $"{parent}\t{parent}/A0\tno recovery target specified\n"));
        foreach (int timeline in Enumerable.Range(2, 24)) Write($"archive/main/15-1/{timeline:X8}.history", History(timeline));
        ArchiveInventory read = await new ArchiveReader(tool, "15-1", SegmentBytes).ReadAsync(default);

        ArchiveInventory derived = await new ArchiveReader(tool, "15-1", SegmentBytes)
            .ReadAsync("", withOlder: true, read.Paths[new(25)], default);

        Assert.Equal(24, derived.Paths.Count);
        Assert.All(read.Paths, path => Assert.Equal(path.Value.Branches.ToArray(), derived.Paths[path.Key].Branches.ToArray()));
    }

    [Theory]
    [InlineData(4)]
    [InlineData(20)]
    public async Task A_backup_without_its_directory_its_manifest_or_some_bytes_is_lost(int count)
    {
        StoredBackup[] backups =
            [.. Enumerable.Range(0, count).Select(static number => new StoredBackup($"{number}F", 1, 15, "15-1", "", default, 0, false, 0, null) { StoredBytes = 4 })];
        foreach (StoredBackup backup in backups.Skip(1))
        {
            Write($"backup/main/{backup.Label}/bundle/1", backup.Label == "1F" ? "cut" : "data");
            Write($"backup/main/{backup.Label}/backup.manifest{(backup.Label == "2F" ? ".copy" : "")}", "manifest");
        }

        Assert.Equal(["0F", "1F", "2F"], await LostBackups.FindAsync(tool, backups, backups.Select(static backup => backup.Label).ToHashSet(), default));
    }

    private void Write(string file, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(root, file))!);
        File.WriteAllText(Path.Combine(root, file), text);
    }
}
