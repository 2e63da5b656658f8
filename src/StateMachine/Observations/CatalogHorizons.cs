using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>What the primary keeps of its system catalogs for this standby, and for each logical slot.</summary>
/// <param name="Epoch">Under which leadership it was asked.</param>
/// <param name="AskedMs">When, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="Own">catalog_xmin of the slot from which this standby streams; null while it has none.</param>
/// <param name="Feeds">What it keeps for the logical slots, by name.</param>
public sealed record CatalogHorizons(Epoch Epoch, long AskedMs, uint? Own, ImmutableSortedDictionary<string, CatalogHorizon> Feeds);

/// <summary>What is kept of the system catalogs for a slot.</summary>
/// <param name="Xmin">catalog_xmin.</param>
/// <param name="Position">Up to where the consumer of a logical slot had confirmed then: what comes behind is read without older rows. Else 0/0.</param>
public readonly record struct CatalogHorizon(uint Xmin, Lsn Position);
