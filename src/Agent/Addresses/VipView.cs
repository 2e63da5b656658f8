using System.Collections.Immutable;

namespace Patroni.Raft.Agent.Addresses;

/// <summary>The addresses that follow the primary, as of one node.</summary>
/// <param name="Addresses">All of them.</param>
/// <param name="Here">Those that are up at this node.</param>
/// <param name="FreeInMs">How long this primary waits for them, because a former lease may still run elsewhere, in milliseconds; 0 when it does not.</param>
/// <param name="Problem">What is wrong with them; empty when nothing is.</param>
public sealed record VipView(ImmutableArray<string> Addresses, ImmutableArray<string> Here, long FreeInMs, string Problem);
