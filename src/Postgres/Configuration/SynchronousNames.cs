using System.Collections.Immutable;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// The file beside postgresql.conf in which the cluster says for whom commits wait. postgresql.conf includes it last, so that it counts; without it the user's
/// own value does. A file of its own, because the other settings are written anew at any time, and this one changes only in the order that keeps acknowledged
/// commits.
/// </summary>
public sealed class SynchronousNames(PostgresSettings settings)
{
    /// <summary>Its name.</summary>
    public const string FileName = "patroni.raft.synchronous.conf";

    private const string Parameter = "synchronous_standby_names", Proven = "# Every process of PostgreSQL has this value.\n";
    private const string Unmanaged = $"{UserFiles.HeaderStart}\n# The cluster has not set {Parameter}.\n";

    private string FilePath => Path.Combine(settings.EffectiveConfigDir, FileName);

    /// <summary>Whether the cluster set the names.</summary>
    public bool IsManaged => DurableFile.ReadOrNull(FilePath)?.Contains($"\n{Parameter} = ", StringComparison.Ordinal) == true;

    /// <summary>Whether the operator's own files name synchronous standbys. With unreadable files, no server starts.</summary>
    public bool AreSetByOperator()
    {
        try
        {
            return ServerLayers.ValueOf(settings, Parameter, null) is { Length: > 0 };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>
    /// Makes the file where there is none, because PostgreSQL writes to its log at every reload that it misses it. One that is there, or comes meanwhile,
    /// stays as it is.
    /// </summary>
    /// <exception cref="IOException">It cannot be made.</exception>
    public void MakeMissing()
    {
        if (File.Exists(FilePath)) return;
        FileStream made;
        try
        {
            made = new(FilePath,
                new FileStreamOptions
                { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = DataFileMode.Of(settings.DataDir) });
        }
        catch (IOException) when (File.Exists(FilePath))
        {
            // The names were set at this very moment.
            return;
        }
        using (made)
        {
            made.Write(System.Text.Encoding.UTF8.GetBytes(Unmanaged));
            DurableFile.Flush(made);
        }
    }

    /// <summary>Whether every process was seen to have this value, and commits wait under it; not so as soon as another one is written.</summary>
    /// <param name="value">A value.</param>
    public bool MakesCommitsWait(string value) => value.Length > 0 && DurableFile.ReadOrNull(FilePath) == Text(value, true);

    /// <summary>Whether the value is proven, and postgresql.auto.conf does not overrule it.</summary>
    public bool AreOnly(string value) => MakesCommitsWait(value)
        && DurableFile.ReadOrNull(Path.Combine(settings.DataDir, "postgresql.auto.conf"))?.Contains(Parameter, StringComparison.OrdinalIgnoreCase) != true;

    /// <summary>Writes a value, or null for the user's own, and takes what would overrule it out of postgresql.auto.conf.</summary>
    /// <param name="value">The value.</param>
    /// <param name="isProven">Whether every process was seen to have it.</param>
    /// <exception cref="IOException">It cannot be written; what is there stays.</exception>
    public void Write(string? value, bool isProven)
    {
        UnixFileMode mode = DataFileMode.Of(settings.DataDir);
        if (value is null)
        {
            if (IsManaged) DurableFile.Write(FilePath, Unmanaged, mode);
            return;
        }
        DurableFile.WriteIfChanged(FilePath, Text(value, isProven), mode);
        string automatic = Path.Combine(settings.DataDir, "postgresql.auto.conf");
        if (DurableFile.ReadOrNull(automatic) is not { } text) return;
        ImmutableArray<string> lines = [.. text.Split('\n')];
        ImmutableArray<string> kept = lines.RemoveAll(static line => line.TrimStart().StartsWith(Parameter, StringComparison.OrdinalIgnoreCase));
        if (kept.Length != lines.Length) DurableFile.WriteIfChanged(automatic, string.Join('\n', kept), mode);
    }

    private static string Text(string value, bool isProven) =>
        $"{UserFiles.HeaderStart}\n{Parameter} = {PostgresqlConf.Quote(value)}\n{(isProven ? Proven : "")}";
}
