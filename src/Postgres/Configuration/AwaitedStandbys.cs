using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// The file beside postgresql.conf with <c>synchronized_standby_slots</c>: the standbys that must have a change before a consumer of a logical slot gets it.
/// Included only while the cluster has such slots; a file of its own, because standbys come and go, and the other settings need not be written for that.
/// </summary>
public sealed class AwaitedStandbys(PostgresSettings settings)
{
    /// <summary>Its name.</summary>
    public const string FileName = "patroni.raft.slots.conf";

    // An action and the agent's upkeep may write at the same time, and share the temporary file.
    private static readonly Lock Gate = new();

    private string FilePath => Path.Combine(settings.EffectiveConfigDir, FileName);

    /// <summary>Makes the file where there is none, because PostgreSQL writes to its log at every reload that it misses it.</summary>
    /// <exception cref="IOException">It cannot be made.</exception>
    public void MakeMissing()
    {
        lock (Gate)
            if (!File.Exists(FilePath)) Write([]);
    }

    /// <summary>Writes the names. PostgreSQL reads them at its next reload.</summary>
    /// <param name="slots">Physical slots of the standbys.</param>
    /// <exception cref="IOException">They cannot be written; what is there stays.</exception>
    public void Write(IEnumerable<string> slots)
    {
        string text = $"{UserFiles.HeaderStart}\nsynchronized_standby_slots = {PostgresqlConf.Quote(string.Join(',', slots))}\n";
        lock (Gate) DurableFile.WriteIfChanged(FilePath, text, DataFileMode.Of(settings.DataDir));
    }

    /// <summary>Removes the file, which nothing includes any more.</summary>
    public void Remove()
    {
        if (File.Exists(FilePath)) File.Delete(FilePath);
    }
}
