using System.Runtime.CompilerServices;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Provisioning;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>The checks before a rewind, on a directory without a server.</summary>
public sealed class FileComparisonTests : IDisposable
{
    private const UnixFileMode ReadOnly = UnixFileMode.UserRead | UnixFileMode.UserExecute;
    private const long Huge = 1L << 40;
    private readonly string data = Directory.CreateTempSubdirectory().FullName;

    public FileComparisonTests()
    {
        foreach (string file in (string[])["base/1", "base/2", "pg_wal/segment"])
        {
            Directory.CreateDirectory(Path.GetDirectoryName($"{data}/{file}")!);
            File.WriteAllText($"{data}/{file}", "local");
        }
    }

    public void Dispose()
    {
        foreach (string directory in Directory.GetDirectories(data))
            File.SetUnixFileMode(directory, ReadOnly | UnixFileMode.UserWrite);
        Directory.Delete(data, recursive: true);
    }

    [Theory]
    [InlineData("base/2 base/1", false)]
    [InlineData("base/1", true)]
    [InlineData("base/1 base/2 base/3", true)]
    [InlineData("base/1 base/3", true)]
    public void A_directory_must_be_writable_only_if_a_file_is_created_or_removed(string files, bool isRefused)
    {
        File.SetUnixFileMode($"{data}/base", ReadOnly);

        Assert.Equal(isRefused, Compare(files.Split(' ')).Finish()?.Contains($"{data}/base;") ?? false);
    }

    [Fact]
    public void A_segment_that_stays_needs_no_writable_directory()
    {
        File.SetUnixFileMode($"{data}/pg_wal", ReadOnly);

        Assert.Null(Compare([], kept: "segment").Finish());
        Assert.Contains($"{data}/pg_wal;", Compare([]).Finish());
    }

    [Fact]
    public void A_file_on_both_sides_must_be_writable_and_of_the_same_type()
    {
        File.SetUnixFileMode($"{data}/base/2", ReadOnly);
        File.CreateSymbolicLink($"{data}/base/link", "absent");

        Assert.Null(Compare(["base/1"]).Finish());
        Assert.Contains($"{data}/base/2;", Compare(["base/1", "base/2"]).Finish());
        Assert.StartsWith($"{data}/base/link ", Compare(["base/link"]).Finish());
    }

    [Fact]
    public void Local_files_count_against_the_needed_space()
    {
        using (FileStream sparse = File.OpenWrite($"{data}/base/1")) sparse.SetLength(Huge);
        FileComparison renamed = Compare([]), grown = Compare([]);
        renamed.Add(new("base/3", Huge, "", IsDirectory: false));
        grown.Add(new("base/1", Huge << 20, "", IsDirectory: false));

        Assert.Equal((null, Huge), (renamed.Finish(), renamed.Growth));
        Assert.Contains($"the file system of {data} ", grown.Finish());
    }

    [Fact]
    public void The_comparison_keeps_no_path_of_the_leader()
    {
        FileComparison comparison = Compare([]);
        WeakReference[] paths = [Add(comparison, 1), Add(comparison, 3)];

        GC.Collect();

        Assert.DoesNotContain(paths, static path => path.IsAlive);
        Assert.Null(comparison.Finish());
    }

    [Fact]
    public void A_walk_keeps_no_entry_that_it_has_passed()
    {
        using IEnumerator<(string Path, FileSystemInfo Entry)> walk = DataFiles.Walk(data).GetEnumerator();
        WeakReference passed = MoveTo(walk, "base/1");
        MoveTo(walk, "base/2");

        GC.Collect();

        Assert.False(passed.IsAlive);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference Add(FileComparison comparison, int number)
    {
        var file = new SourceFile($"base/{number}", 1, "", IsDirectory: false);
        comparison.Add(file);
        return new(file.Path);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference MoveTo(IEnumerator<(string Path, FileSystemInfo Entry)> walk, string path)
    {
        while (walk.Current.Path != path) Assert.True(walk.MoveNext());
        return new(walk.Current.Entry);
    }

    private FileComparison Compare(string[] files, params string[] kept)
    {
        var comparison = new FileComparison(data, kept, default);
        foreach (string file in files) comparison.Add(new(file, 1, "", IsDirectory: false));
        foreach (string directory in (string[])["base", "pg_wal"]) comparison.Add(new(directory, 0, "", IsDirectory: true));
        return comparison;
    }
}
