namespace Patroni.Raft.StateMachine.Observations;

/// <summary>What a driver tells the core of its node. Nothing else reaches it: no clock, no chance, no second look.</summary>
public abstract record NodeInput;
