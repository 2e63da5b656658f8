using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>Something with which PostgreSQL did not start.</summary>
/// <param name="Name">A parameter, or the name of a file that is wrong as a whole.</param>
/// <param name="Value">The parameter's value, null for its default; or the file's text.</param>
/// <param name="File">The file of people's own in which it stands; null when it is configured.</param>
public sealed record StartObstacle(string Name, string? Value, string? File = null)
{
    private bool IsWholeFile => File is not null && Path.GetFileName(File) == Name;

    /// <summary>Whether it still stands in its file, which is read for that.</summary>
    internal bool Stands()
    {
        try
        {
            return File is not { } file || (IsWholeFile ? DurableFile.ReadOrNull(file) : UserFileTrial.ValueOf(file, Name)) == Value;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return true;
        }
    }

    /// <inheritdoc/>
    public override string ToString() => IsWholeFile ? Name
        : (Value is null ? $"the default of {Name}" : $"{Name} = '{SettingMask.OfParameter(Name, Value)}'")
            + (File is null ? "" : $" in {Path.GetFileName(File)}");
}

/// <summary>
/// A start that succeeded only with what PostgreSQL had at its last one. What needs no restart is as configured again afterwards, as far as the server takes
/// it.
/// </summary>
/// <param name="Obstacles">With what it did not start.</param>
/// <param name="Failure">What it said.</param>
public sealed record FormerStart(ImmutableArray<StartObstacle> Obstacles, string Failure)
{
    /// <summary>Their names.</summary>
    public string Names => string.Join(", ", Obstacles.Select(static one => one.Name));

    /// <summary>Whether files of people's own are among them, which nobody tells the agent when they are corrected.</summary>
    public bool HasFiles => Obstacles.Any(static one => one.File is not null);

    /// <summary>Whether PostgreSQL is still to have one of them.</summary>
    public bool AreWanted(PostgresSettings settings) => Obstacles.Any(one => one.File is not null
        || settings.In(isReplica: false).Parameters.GetValueOrDefault(one.Name) == one.Value
        || settings.In(isReplica: true).Parameters.GetValueOrDefault(one.Name) == one.Value);

    /// <summary>The same without what people have corrected in their files; null when nothing is left, and this very object when all is.</summary>
    public FormerStart? WithoutCorrected()
    {
        ImmutableArray<StartObstacle> left = Obstacles.RemoveAll(static one => !one.Stands());
        return left.Length == Obstacles.Length ? this : left.IsEmpty ? null : this with { Obstacles = left };
    }

    /// <summary>
    /// Of all that is otherwise than at the last start: what PostgreSQL names. It does not always; then what holds from start to end, by which most starts
    /// fail, and else everything.
    /// </summary>
    internal static FormerStart Of(ImmutableArray<StartObstacle> differences, ImmutableHashSet<string> held, string failure)
    {
        string? meant = StartTrial.NameIn(failure);
        Func<StartObstacle, bool>[] ways =
        [
            one => failure.Contains(one.Name, StringComparison.OrdinalIgnoreCase)
                || (one.Value is { Length: > 3 } value && !value.All(char.IsAsciiDigit) && failure.Contains(value, StringComparison.Ordinal)),
            one => one.Name.Equals(meant, StringComparison.OrdinalIgnoreCase),
            one => held.Contains(one.Name),
        ];
        ImmutableArray<StartObstacle> blamed = ways.Select(isBlamed => differences.Where(isBlamed).ToImmutableArray())
            .FirstOrDefault(static some => !some.IsEmpty, differences);
        return new(blamed, failure);
    }

    /// <inheritdoc/>
    public override string ToString() =>
        $"PostgreSQL did not start with {string.Join(", ", Obstacles)}, and runs with the previous settings instead: {Failure}";
}
