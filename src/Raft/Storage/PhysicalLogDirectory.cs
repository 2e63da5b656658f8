using Microsoft.Win32.SafeHandles;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Raft.Storage;

/// <summary>The real thing.</summary>
/// <param name="path">The directory.</param>
/// <param name="makeRoom">See <c>RaftOptions.MakeRoom</c>.</param>
internal sealed class PhysicalLogDirectory(string path, Action? makeRoom = null) : ILogDirectory
{
    private const int NoSpaceLeft = 28, FullDiskAttempts = 10;

    /// <summary>PostgreSQL takes the last byte for a WAL segment that does not fit, and then deletes that file.</summary>
    private static readonly TimeSpan FullDiskPause = TimeSpan.FromMilliseconds(50);

    public string Path { get; } = path;

    public IReadOnlyList<string> List()
        => [.. Directory.EnumerateFiles(Path).Select(file => System.IO.Path.GetFileName(file))];

    public bool Exists(string name) => File.Exists(Full(name));

    public ILogFile Create(string name)
    {
        var handle = CreateHandle(name);
        try
        {
            File.SetUnixFileMode(handle, PrivateMode.File);
            return new PhysicalLogFile(this, handle);
        }
        catch
        {
            handle.Dispose();
            throw;
        }
    }

    public ILogFile Open(string name)
        => new PhysicalLogFile(this, File.OpenHandle(Full(name), FileMode.Open, FileAccess.ReadWrite, FileShare.Read));

    public byte[] ReadAll(string name) => File.ReadAllBytes(Full(name));

    public void Rename(string name, string target) => File.Move(Full(name), Full(target), overwrite: true);

    public void Delete(string name) => File.Delete(Full(name));

    public void Flush() => PosixCalls.FlushDirectory(Path);

    private string Full(string name) => System.IO.Path.Combine(Path, name);

    private SafeFileHandle CreateHandle(string name)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return File.OpenHandle(Full(name), FileMode.Create, FileAccess.ReadWrite, FileShare.Read);
            }
            catch (IOException error)
            {
                if (!TryMakeRoom(error, attempt)) throw;
            }
        }
    }

    /// <summary>Whether to repeat a failed call. Never used for fsync, whose repetition can hide lost pages.</summary>
    private bool TryMakeRoom(IOException error, int attempt)
    {
        if (makeRoom is null || error.HResult != NoSpaceLeft || attempt == FullDiskAttempts) return false;
        Thread.Sleep(FullDiskPause);
        makeRoom();
        return true;
    }

    private sealed class PhysicalLogFile(PhysicalLogDirectory directory, SafeFileHandle handle) : ILogFile
    {
        public long Length => RandomAccess.GetLength(handle);

        public void Write(long position, ReadOnlySpan<byte> data)
        {
            for (int attempt = 1; ; attempt++)
            {
                try
                {
                    RandomAccess.Write(handle, data, position);
                    return;
                }
                catch (IOException error)
                {
                    if (!directory.TryMakeRoom(error, attempt)) throw;
                }
            }
        }

        public int Read(long position, Span<byte> buffer) => RandomAccess.Read(handle, buffer, position);

        public void Truncate(long length) => RandomAccess.SetLength(handle, length);

        public void Flush() => PosixCalls.FlushData(handle);

        public void Dispose() => handle.Dispose();
    }
}
