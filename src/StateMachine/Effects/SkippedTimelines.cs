using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Effects;

/// <summary>The timeline numbers that the cluster has used after a standby's own timeline.</summary>
/// <param name="Own">The standby's timeline.</param>
/// <param name="Last">The highest number in use.</param>
/// <param name="Forks">The switch points from <paramref name="Own"/> on, for the history files of these timelines.</param>
public sealed record SkippedTimelines(TimelineId Own, TimelineId Last, ImmutableArray<TimelineFork> Forks);
