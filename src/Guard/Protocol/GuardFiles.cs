using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Guard.Protocol;

/// <summary>
/// The volatile files of one instance, in a directory that only its user can enter, on tmpfs where there is one: nothing here need outlive
/// the kernel, and reading it must never wait for a disk. The directory may be lost at any time; <see cref="Prepare"/> brings it back, at another place if it
/// must.
/// </summary>
public sealed class GuardFiles
{
    private const string SocketName = "guard";
    private volatile string directory;

    /// <summary>Names the files of a data directory, where they are or would be made; touches nothing.</summary>
    public GuardFiles(string dataDir)
    {
        DataDir = Path.GetFullPath(dataDir);
        directory = GuardPlaces.Existing(DataDir) is [var found, ..] ? found : GuardPlaces.Proposed(DataDir);
    }

    /// <summary>The data directory.</summary>
    public string DataDir { get; }
    /// <summary>The directory of the files below.</summary>
    public string Directory => directory;
    /// <summary>The deadline of the held lease, see <see cref="LeaseFile"/>.</summary>
    public string Lease => Path.Combine(Directory, "lease");
    /// <summary>The guard's socket; far below the 108 bytes that a socket's path may have.</summary>
    public string Socket => Path.Combine(Directory, SocketName);
    /// <summary>Locked by the one guard of the instance while it lives.</summary>
    public string Lock => Path.Combine(Directory, "guard.lock");
    /// <summary>What the guard did while no agent listened, for the next one to tell: a <see cref="GuardReport"/>.</summary>
    public string Report => Path.Combine(Directory, "fenced");
    /// <summary>Output of the guard: empty unless it broke down.</summary>
    public string Log => Path.Combine(Directory, "guard.log");
    /// <summary>Holds <see cref="DataDir"/>, so that a person (or a script that cleans up) can tell whose directory this is.</summary>
    public string Instance => Path.Combine(Directory, "instance");

    /// <summary>
    /// Makes the directory where it was, or else where another agent or guard of this instance has made it, or else anew; a string says why there is none.
    /// </summary>
    public string? Prepare()
    {
        try
        {
            if (!GuardPlaces.TryMake(directory)) Move();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (Move() is { } problem) return problem;
        }
        if (!Libc.IsPrivateDirectory(directory)) return $"{directory} must be a directory with mode 0700 that the agent's user owns";
        try
        {
            GuardPlaces.Sign(directory, DataDir);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Full: it is found by its name, and signed when there is room.
        }
        return null;
    }

    /// <summary>Turns to the place that is in use, when the one known is not there (any more).</summary>
    internal void Follow()
    {
        if (GuardPlaces.Existing(DataDir) is [_, ..] places)
            directory = places.FirstOrDefault(static place => File.Exists(Path.Combine(place, SocketName))) ?? places[0];
    }

    private string? Move()
    {
        if (GuardPlaces.Existing(DataDir) is [var found, ..])
        {
            directory = found;
            return null;
        }
        (string? place, string? problem) = GuardPlaces.Make(DataDir);
        if (place is not null) directory = place;
        return problem;
    }

    /// <summary>Leaves a report for the next agent; false when there is no room for it.</summary>
    internal bool WriteReport(FenceFacts facts)
    {
        string temporary = Report + ".new";
        try
        {
            File.WriteAllText(temporary, GuardReport.Format(facts));
            File.Move(temporary, Report, true);
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // An empty one would say that there was a fence without a story.
            _ = Libc.Unlink(temporary);
            return false;
        }
    }

    /// <summary>The report that a guard left, if there is one.</summary>
    public FenceFacts? ReadReport()
    {
        try
        {
            return GuardReport.Parse(File.ReadAllText(Report));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Removes the report, unless there is another one by now.</summary>
    public void Forget(FenceFacts report)
    {
        try
        {
            if (ReadReport() == report) File.Delete(Report);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // It is told once more, and accepted as known.
        }
    }

    /// <summary>Removes everything; only when neither a guard nor PostgreSQL is left.</summary>
    public void Remove()
    {
        try
        {
            System.IO.Directory.Delete(Directory, recursive: true);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A few bytes on tmpfs; the next agent uses them again.
        }
    }
}
