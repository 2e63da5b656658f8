using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// A postmaster cannot reopen its standard error, so it goes on writing to a log file that was deleted or renamed. This
/// class moves that output to the file's usual name, where the operator finds it and <see cref="OutputFile"/> limits it.
/// One call runs at a time.
/// </summary>
/// <param name="path">The usual name of the file.</param>
internal sealed class DetachedLog(string path)
{
    /// <summary>Output between the last copy and a truncation is lost, so truncations are rare.</summary>
    internal const long TruncatedBytes = 1 << 20;

    private const string Deleted = " (deleted)";
    private (int Process, long KeptBytes, long CopiedBytes)? progress;
    private FileIdentity? own;

    /// <summary>Copies the new output of a process, if its standard error is the detached file.</summary>
    public void Follow(int process)
    {
        string descriptor = $"/proc/{process}/fd/2";
        if (Libc.Identify(descriptor) is not { } used || DirectoryIdentity.NameOf(descriptor) is not { } name) return;
        if (used == Libc.Identify(path))
        {
            (own, progress) = (used, null);
            return;
        }
        // A server that the operator has started has a log of its own.
        if (used != own && !name.StartsWith(path, StringComparison.Ordinal)) return;
        try
        {
            using var detached = new FileStream(descriptor, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
            // A renamed file keeps its content, and a deleted one gives its space back.
            (_, long kept, long copied) = progress is { } known && known.Process == process ? known
                : (process, name.EndsWith(Deleted, StringComparison.Ordinal) ? 0 : detached.Length, detached.Length);
            kept = Math.Min(kept, detached.Length);
            detached.Position = Math.Min(copied, detached.Length);
            TryAppend(detached);
            if (detached.Length - kept >= TruncatedBytes) detached.SetLength(kept);
            progress = (process, kept, detached.Position);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The process has ended.
        }
    }

    private void TryAppend(FileStream detached)
    {
        try
        {
            StateDirectory.Create(Path.GetDirectoryName(path)!);
            using var log = new FileStream(path, new FileStreamOptions
            {
                Mode = FileMode.Append,
                Access = FileAccess.Write,
                Share = FileShare.ReadWrite | FileShare.Delete,
                UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
            });
            detached.CopyTo(log);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The limit of the detached file matters more than its content, above all on a full disk.
        }
    }
}
