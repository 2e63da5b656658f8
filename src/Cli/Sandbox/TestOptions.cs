using Patroni.Raft.Cli.Sandbox.Faults;

namespace Patroni.Raft.Cli.Sandbox;

/// <summary>The options of a failover test. <see cref="SandboxVerb"/> describes them.</summary>
internal sealed record TestOptions
{
    public IReadOnlyList<string> Command { get; init; } = [];
    public int Runs { get; init; } = 1;
    public long Seed { get; init; }
    public int FaultCount { get; init; }
    public IReadOnlyList<FaultKind> Kinds { get; init; } = [];
    public IReadOnlyList<FaultKind> AddedKinds { get; init; } = [];
    public IReadOnlyList<Fault>? Schedule { get; init; }
    public bool Once { get; init; }
    public bool WaitsForReady { get; init; }
    public bool FailsOnLoss { get; init; }
    public bool FailsOnMiss { get; init; }
    public bool IsSingleHost { get; init; }
    public bool Shrinks { get; init; }
    public TimeSpan Timeout { get; init; }
    public string? JsonFile { get; init; }
    public string? JUnitFile { get; init; }
    public string? LogDirectory { get; init; }

    /// <summary>The given options that a replay needs too.</summary>
    public IReadOnlyList<string> ReplayOptions { get; init; } = [];
}
