using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>The sign of life in a data directory.</summary>
public sealed class OwnerFileTests : IDisposable
{
    private static readonly OwnerBeat Beat = new("boot-1", "", "host-1", new("node 1"), 0xfedcba9876543210, false);
    private readonly string directory = Directory.CreateTempSubdirectory("owner-").FullName;

    public void Dispose() => Directory.Delete(directory, recursive: true);

    [Fact]
    public void What_was_written_is_read_and_the_file_never_grows()
    {
        Directory.CreateDirectory(Path.Combine(directory, "pg_dynshmem"));
        OwnerFile.Write(directory, Beat);
        Assert.Equal(Beat, OwnerFile.Read(directory));
        OwnerFile.Write(directory, Beat with { Node = new("n"), Beat = 1, Released = true });
        Assert.Equal(Beat with { Node = new("n"), Beat = 1, Released = true }, OwnerFile.Read(directory));
        Assert.Equal(4096, new FileInfo(Path.Combine(directory, OwnerFile.RelativePath)).Length);
    }

    [Fact]
    public void Nothing_is_made_where_there_is_no_data_directory_yet()
    {
        OwnerFile.Write(directory, Beat);
        OwnerFile.Write(Path.Combine(directory, "missing"), Beat);
        Assert.Empty(Directory.EnumerateFileSystemEntries(directory));
        Assert.Null(OwnerFile.Read(directory));
    }

    [Fact]
    public void A_damaged_sign_is_nobodys()
    {
        Directory.CreateDirectory(Path.Combine(directory, "pg_dynshmem"));
        OwnerFile.Write(directory, Beat);
        string path = Path.Combine(directory, OwnerFile.RelativePath);
        byte[] content = File.ReadAllBytes(path);
        content[40] ^= 1;
        File.WriteAllBytes(path, content);
        Assert.Null(OwnerFile.Read(directory));
        File.WriteAllText(path, "");
        Assert.Null(OwnerFile.Read(directory));
    }
}
