using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>How PostgreSQL responded to a new connection.</summary>
public enum PortAnswer
{
    /// <summary>The connection was accepted, by a backend if the server is local, or nothing is known to the contrary.</summary>
    Answered,
    /// <summary>The operating system refused the connection.</summary>
    Refused,
    /// <summary>Nothing came back.</summary>
    Silent,
    /// <summary>The local server could not fork a backend, or failed a login with an internal or system error.</summary>
    Failed,
}

/// <summary>The leader whose PostgreSQL is to be probed with new connections.</summary>
/// <param name="Leader">The leader, which may be this node.</param>
/// <param name="Epoch">Its leadership. A result counts only for that leadership.</param>
/// <param name="IntervalMs">The pause after a probe that was answered.</param>
public readonly record struct ProbeTarget(NodeName Leader, Epoch Epoch, long IntervalMs);

/// <summary>The latest result of those probes.</summary>
/// <param name="Epoch">The leadership under which they were made.</param>
/// <param name="Answer">The result.</param>
public sealed record PortProbe(Epoch Epoch, PortAnswer Answer)
{
    /// <summary>Before the first probe.</summary>
    public static PortProbe None { get; } = new(Epoch.None, PortAnswer.Answered);

    /// <summary>Whether the local postmaster was working but had not come to the probe yet.</summary>
    public bool IsBusy { get; init; }
}
