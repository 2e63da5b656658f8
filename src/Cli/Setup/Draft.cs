using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Cli.Setup;

/// <summary>
/// FILE.pending: what an unfinished <c>init</c> or <c>join</c> needs for its repetition, and the lock against a second
/// run. The configuration file appears last and in one step, so its existence means that the node is prepared.
/// </summary>
internal sealed class Draft : IDisposable
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private readonly string file;
    private readonly AgentUser user;
    private readonly FileStream stream;
    private bool isCommitted;

    /// <exception cref="CliException">The directory is not writable, or another run holds the lock.</exception>
    public Draft(string file, AgentUser user)
    {
        (this.file, this.user) = (file, user);
        string pending = file + ".pending";
        try
        {
            user.CreateMissing(Path.GetDirectoryName(file)!);
            if (new FileInfo(pending).LinkTarget is not null) throw new CliException($"{pending} is a symbolic link. Remove it.");
            if (Path.Exists(pending) && RegularFile.SizeOf(pending) is null or > ConfigurationText.MaxBytes)
                throw new CliException($"{pending} is not a regular file within the limit of 4 MiB. Move it away.");
            stream = new(pending, new FileStreamOptions
            { Mode = FileMode.OpenOrCreate, Access = FileAccess.ReadWrite, Share = FileShare.None, UnixCreateMode = Private });
        }
        catch (UnauthorizedAccessException)
        {
            throw new CliException($"{Environment.UserName} may not write {file}. Run the command with sudo, or choose another path with --file.");
        }
        catch (IOException) when (File.Exists(pending))
        {
            throw new CliException($"Another 'init' or 'join' is writing {file}. Wait until it has finished.");
        }
        using var reader = new StreamReader(stream, leaveOpen: true);
        Text = reader.ReadToEnd();
    }

    /// <summary>What the interrupted run saved; empty for a first run.</summary>
    public string Text { get; private set; }

    public void Save(string text)
    {
        if (text == Text) return;
        stream.Position = 0;
        stream.Write(Encoding.UTF8.GetBytes(Text = text));
        stream.SetLength(stream.Position);
        DurableFile.Flush(stream);
        DurableFile.FsyncDirectory(Path.GetDirectoryName(file)!);
    }

    /// <summary>Writes the configuration file, which only the agent's user can read.</summary>
    public void Commit(string configuration)
    {
        string staged = file + ".new";
        File.Delete(staged);
        Verbs.GenerateOptions.WriteNew(staged, configuration);
        user.Own(staged);
        File.Move(staged, file, overwrite: false);
        DurableFile.FsyncDirectory(Path.GetDirectoryName(file)!);
        isCommitted = true;
    }

    public void Dispose()
    {
        if (isCommitted || Text.Length == 0) File.Delete(stream.Name);
        stream.Dispose();
    }
}
