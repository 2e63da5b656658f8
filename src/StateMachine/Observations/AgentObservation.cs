namespace Patroni.Raft.StateMachine.Observations;

/// <summary>The agent process.</summary>
public sealed record AgentObservation
{
    /// <summary>When this life of the agent began, CLOCK_BOOTTIME milliseconds.</summary>
    public required long StartedMs { get; init; }
    /// <summary>Both clocks, when they could be read at one moment; null else.</summary>
    public ClockReading? Clocks { get; init; }
    /// <summary>Whether the agent was told to end.</summary>
    public bool ShutdownRequested { get; init; }
    /// <summary>When it was told so, CLOCK_BOOTTIME milliseconds; null when it was not.</summary>
    public long? ShutdownAtMs { get; init; }
    /// <summary>The time that a requested restart of the agent may take, in milliseconds; null without a request.</summary>
    public long? RestartMs { get; init; }
}
