namespace Patroni.Raft.Postgres.Processes;

/// <summary>How long a program may run without progress. It does not limit a program that keeps working.</summary>
/// <param name="Name">The program, for messages.</param>
/// <param name="Standstill">The time without progress after which it counts as hung.</param>
public sealed record ProgressLimit(string Name, TimeSpan Standstill)
{
    /// <summary>A user's command may wait for a service whose work cannot be seen from this host, so it is only reported.</summary>
    internal static readonly TimeSpan CommandStandstill = TimeSpan.MaxValue;
    private static readonly TimeSpan ToolStandstill = TimeSpan.FromMinutes(10);

    /// <summary>Gets a status message when the program stands still, and an empty one when that is over.</summary>
    public Action<string>? Report { get; init; }

    /// <summary>Whether the program has advanced since the last call. Its activity decides while this gives null.</summary>
    internal Func<bool?>? HasAdvanced { get; init; }

    /// <summary>Whether the program waits for work on another host. That silence is reported only at half of the limit.</summary>
    internal Func<bool>? AwaitsOtherHost { get; init; }

    /// <summary>The limit of one of PostgreSQL's programs.</summary>
    internal static ProgressLimit OfTool(string name, PostgresSettings settings, Action<string>? report) =>
        new(name, Longer(ToolStandstill, settings.PgCtlTimeout)) { Report = report };

    /// <summary>The limit of a user's command that no client waits for.</summary>
    internal static ProgressLimit OfCommand(string name, Action<string>? report) => new(name, CommandStandstill) { Report = report };

    /// <summary>The reason for a kill.</summary>
    public string Failure => $"{Name} made no progress for {Standstill.TotalSeconds:0.#} s";

    private static TimeSpan Longer(TimeSpan one, TimeSpan other) => one > other ? one : other;
}
