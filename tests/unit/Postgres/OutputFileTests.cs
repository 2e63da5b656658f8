using Microsoft.Win32.SafeHandles;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class OutputFileTests : IDisposable
{
    private readonly string directory = Directory.CreateTempSubdirectory("output-").FullName;

    public void Dispose() => Directory.Delete(directory, recursive: true);

    [Fact]
    public void What_is_appended_to_for_ever_stays_short_and_its_last_part_is_kept()
    {
        string path = Path.Combine(directory, "log"), former = path + OutputFile.FormerSuffix;
        OutputFile.Trim(path, 5);
        Assert.False(File.Exists(path));
        // As a postmaster writes, which nobody tells to open another file.
        using SafeFileHandle writer = new(Libc.Open(path, Libc.OWronly | Libc.OCreat | Libc.OAppend | Libc.OCloexec, 0x180), ownsHandle: true);
        RandomAccess.Write(writer, "0123456789"u8, 0);
        OutputFile.Trim(path, 10);
        Assert.False(File.Exists(former));
        OutputFile.Trim(path, 5);
        Assert.Equal(("", "56789"), (File.ReadAllText(path), File.ReadAllText(former)));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(former));
        RandomAccess.Write(writer, "again"u8, 0);
        Assert.Equal("again", File.ReadAllText(path));
        OutputFile.Trim(path, 2);
        Assert.Equal(("", "in"), (File.ReadAllText(path), File.ReadAllText(former)));
    }
}
