using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>A proposal as it stands in the log.</summary>
/// <param name="Id">Identity for deduplication.</param>
/// <param name="UnixMs">The proposer's wall clock in Unix milliseconds; shown, and compared only with times that people wrote.</param>
/// <param name="Command">What is asked.</param>
public sealed record CommandEnvelope(CommandId Id, long UnixMs, Command Command)
{
    /// <summary>
    /// Who asked for it; null for what nodes do by themselves. Only where the feature level is <see cref="FeatureLevels.AuditLevel"/> at least.
    /// </summary>
    public Requester? By { get; init; }
}

/// <summary>An imperative request to change the cluster state. Encoded by <see cref="CommandCodec"/>.</summary>
public abstract record Command
{
    /// <summary>The kind of entry that stores the command. <see cref="CommandCodec"/> maps each kind to its reader.</summary>
    internal abstract CommandTag Tag { get; }

    /// <summary>Writes the fields. The bytes of a released kind never change.</summary>
    internal abstract void Write(WireWriter w);
}
