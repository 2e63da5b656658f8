using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// A file to which programs append for as long as they live, and which can therefore not be replaced by a new one. A PostgreSQL without a logging collector
/// writes its whole log there, for months and usually to the disk of its data.
/// </summary>
internal static class OutputFile
{
    private const long MaximumBytes = 64 * 1024 * 1024;

    /// <summary>What the former content is called, after the file's own name.</summary>
    internal const string FormerSuffix = ".1";

    /// <summary>
    /// Empties a file that has grown too long, where it is: who appends goes on at its new end. Its last part takes the place of the former content. What is
    /// written between copy and end is lost.
    /// </summary>
    /// <param name="path">The file; it may be missing.</param>
    /// <param name="maximumBytes">How long it may be, and how much is kept.</param>
    /// <param name="keepsWeek">Whether the former content goes to the <see cref="LogArchive"/>.</param>
    internal static void Trim(string path, long maximumBytes = MaximumBytes, bool keepsWeek = false)
    {
        if (DurableFile.LengthOf(path) <= maximumBytes) return;
        string former = path + FormerSuffix;
        try
        {
            using FileStream output = new(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
            output.Seek(-maximumBytes, SeekOrigin.End);
            if (keepsWeek) LogArchive.Add(path, former, maximumBytes, DateTime.UtcNow);
            // First, because its room may be needed.
            File.Delete(former);
            try
            {
                using FileStream kept = new(former, new FileStreamOptions
                {
                    Mode = FileMode.CreateNew,
                    Access = FileAccess.Write,
                    UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                });
                output.CopyTo(kept);
            }
            catch (IOException)
            {
                // A full disk stops the database, and a log that is lost does not.
                File.Delete(former);
            }
            output.SetLength(0);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // It is tried again with the next look.
        }
    }
}
