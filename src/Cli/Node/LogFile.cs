using System.Text;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;

namespace Patroni.Raft.Cli.Node;

/// <summary>A line of the log, or several that belong together.</summary>
internal readonly record struct LogLine(LogLevel Level, string Text);

/// <summary>Where the log goes: standard error, or files that rotate by size. Used by one thread; the settings may change between two lines.</summary>
internal sealed class LogFile(Func<LogSettings> current, StandardError standard)
{
    private const UnixFileMode OwnFile = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode Readers = UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private StreamWriter? file;
    private string? unwritten, unrotated;
    private (string? Directory, UnixFileMode? Mode) opened;

    /// <summary>Hears a sentence when the files do not take the log, once until they did again: whoever looks there finds nothing.</summary>
    public Action<string>? Failed { get; init; }

    /// <summary>Writes a line; a full or closed log directory must not stop the agent, and then standard error takes it.</summary>
    public void Write(LogLine line)
    {
        try
        {
            if (Target(current()) is not { } target)
            {
                standard.Write(line.Level, line.Text);
                return;
            }
            target.WriteLine(line.Text);
            target.Flush();
            unwritten = null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            try
            {
                standard.Write(line.Level, line.Text);
            }
            catch (IOException)
            {
                // Nobody is left to tell.
            }
            if (opened.Directory is not null)
                Tell(ref unwritten, failure, $"log.dir {opened.Directory} cannot be written, so the agent logs to standard error");
        }
    }

    /// <summary>The file; null for standard error.</summary>
    private StreamWriter? Target(LogSettings settings)
    {
        if (opened != (settings.Directory, settings.Mode))
        {
            file?.Dispose();
            file = null;
            opened = (settings.Directory, settings.Mode);
        }
        if (settings.Directory is not { } directory) return null;
        if (file is { BaseStream.Length: var length } && length < settings.FileSizeBytes) return file;
        // Statements and messages of PostgreSQL come into it: no business of other users, unless log.mode says so.
        Directory.CreateDirectory(directory, DirectoryMode(settings.Mode));
        string path = Path.Combine(directory, "patroni.log");
        // Before anything can fail: a closed file would end the log's thread at the next line, and the agent with it.
        StreamWriter? full = file;
        file = null;
        if (full is not null) Rotate(full, path, settings.FileCount);
        else foreach (string kept in Directory.EnumerateFiles(directory, "patroni.log.*")) Restrict(kept, settings.Mode);
        file = new(path, new UTF8Encoding(false), new FileStreamOptions
        {
            Mode = FileMode.Append, Access = FileAccess.Write, Share = FileShare.Read, UnixCreateMode = OwnFile,
        });
        Restrict(path, settings.Mode);
        return file;
    }

    private void Rotate(StreamWriter full, string path, int count)
    {
        try
        {
            full.Dispose();
            // Somebody else rotates too, or has cleared the directory.
            if (File.Exists(path))
            {
                // Up to a gap: what is behind it need not move, however many may be kept.
                int last = 1;
                while (last < count && File.Exists($"{path}.{last}")) last++;
                for (int i = last; i > 1; i--) File.Move($"{path}.{i - 1}", $"{path}.{i}", true);
                File.Move(path, $"{path}.1", true);
            }
            unrotated = null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            Tell(ref unrotated, failure, $"{path} cannot be renamed, so the file will grow beyond log.file_size");
        }
    }

    private void Tell(ref string? told, Exception failure, string consequence)
    {
        if (told == failure.Message) return;
        told = failure.Message;
        Failed?.Invoke($"{consequence}: {ErrorText.Of(failure)}. Check the permissions and the free space of log.dir");
    }

    /// <summary>Whoever may read the files must reach them.</summary>
    private static UnixFileMode DirectoryMode(UnixFileMode? mode)
    {
        UnixFileMode readers = (mode ?? OwnFile) & Readers;
        return OwnFile | UnixFileMode.UserExecute | readers | (UnixFileMode)((int)readers >> 2);
    }

    /// <summary>Also a file that an earlier version left open to others.</summary>
    private static void Restrict(string path, UnixFileMode? mode)
    {
        try
        {
            if (File.Exists(path) && File.GetUnixFileMode(path) is var now && now != (mode ?? (now & OwnFile)))
                File.SetUnixFileMode(path, mode ?? (now & OwnFile));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // It belongs to another user, who decides about it.
        }
    }
}
