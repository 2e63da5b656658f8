using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>
/// Clients that wait in their poolers while a switchover changes the primary. Logged before the first pooler is told to hold them back, and kept until each is
/// known to have let them go on: whoever reads the log knows what may be left to do, whatever died meanwhile.
/// </summary>
/// <param name="Index">Log index of the order; its identity.</param>
/// <param name="RequestIndex">The switchover that they wait for.</param>
/// <param name="Node">The primary that stops for it.</param>
/// <param name="Epoch">Its leadership.</param>
/// <param name="Poolers">The poolers, host:port, that may still hold clients back.</param>
/// <param name="Routes">Where these poolers connect to, host:port: clients may go on when the next primary answers there.</param>
public sealed record ClientHold(long Index, long RequestIndex, NodeName Node, Epoch Epoch, ImmutableArray<string> Poolers, ImmutableArray<string> Routes);
