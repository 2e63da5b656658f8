using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// Tells whether a postmaster was asked to shut down, without reading its translated log. Only such a request makes it write
/// "stopping" to postmaster.pid, and an open file stays readable after the postmaster has removed it.
/// </summary>
internal sealed class ShutdownWatch(string dataDir) : IDisposable
{
    private SafeFileHandle? file;

    /// <summary>Opens the file. Call this once the file belongs to the watched postmaster.</summary>
    public void Attach()
    {
        try
        {
            file ??= File.OpenHandle(Path.Combine(dataDir, PostmasterPidFile.FileName), share: FileShare.ReadWrite | FileShare.Delete);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The postmaster has exited in the meantime.
        }
    }

    /// <summary>False also if that is not known.</summary>
    public bool WasRequested()
    {
        try
        {
            byte[] text = new byte[8192];
            return file is not null
                && PostmasterPidFile.Parse(Encoding.UTF8.GetString(text, 0, RandomAccess.Read(file, text, 0))) is { State: PostmasterState.Stopping };
        }
        catch (IOException)
        {
            return false;
        }
    }

    public void Dispose() => file?.Dispose();
}
