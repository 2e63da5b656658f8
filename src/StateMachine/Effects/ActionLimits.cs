namespace Patroni.Raft.StateMachine.Effects;

/// <summary>The time limits of one step, in milliseconds. Null means no limit. A standstill is reported in any case.</summary>
/// <param name="StandstillMs">How long the step may make no progress.</param>
/// <param name="TotalMs">How long the step may take, even with progress.</param>
public readonly record struct StepLimit(long? StandstillMs, long? TotalMs = null);

/// <summary>The time limits of an action. The core chooses them, and the agent and the simulation enforce them.</summary>
public sealed record ActionLimits
{
    /// <summary>No limits.</summary>
    public static ActionLimits None { get; } = new();

    /// <summary>At this limit <c>before_stop</c> is killed, and the shutdown begins.</summary>
    public StepLimit BeforeStop { get; init; }
    /// <summary>At this limit a server that shuts down is killed.</summary>
    public StepLimit Shutdown { get; init; }
    /// <summary>After this time a shutdown disconnects the consumers of unmanaged logical slots.</summary>
    public long ConsumersMs { get; init; }
    /// <summary>How long a shutdown waits for WAL receivers of any kind; null if they must get the last WAL now.</summary>
    public long? ReceiversMs { get; init; }
    /// <summary>How long the data directory is kept for a running <c>archive_command</c>, which may not have opened its file yet.</summary>
    public long? ArchiveCallMs { get; init; }
    /// <summary>After this time the action ends, and PostgreSQL continues to start.</summary>
    public long StartMs { get; init; } = int.MaxValue;
    /// <summary>How long a start waits for <c>restore_command</c>. The command keeps running.</summary>
    public long RestoreMs { get; init; } = int.MaxValue;
    /// <summary>How long a start asks the archive for a foreign timeline. Without an answer, the standby cannot follow one.</summary>
    public long HistoryMs { get; init; } = int.MaxValue;
    /// <summary>At this limit <c>pre_promote</c> is killed, and the promotion fails.</summary>
    public StepLimit PrePromote { get; init; }
    /// <summary>At this limit the promotion fails. Waiting for <c>restore_command</c> is no standstill.</summary>
    public StepLimit Promotion { get; init; }
    /// <summary>Whether a standby that the action starts uses its <c>restore_command</c>.</summary>
    public ArchiveUse Archive { get; init; }
}

/// <summary>Whether a starting standby uses its <c>restore_command</c>.</summary>
public enum ArchiveUse
{
    /// <summary>The standby may need archived WAL.</summary>
    Always,
    /// <summary>The standby can stream instead, and does so if the archive does not answer at once.</summary>
    IfFast,
    /// <summary>The command is suspended.</summary>
    Never,
}
