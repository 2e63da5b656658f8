namespace Patroni.Raft.Tests.Shared;

/// <summary>The ways in which a run of the production profile can fail its oracle.</summary>
internal enum Violation
{
    LostCommit,
    IncompleteRestore,
    CorruptStandby,
    DifferentContents,
    UnreportedFeedGap,
    Kill,
    KilledArchiveCommand,
    Failover,
    Restart,
    /// <summary>A re-clone or a rewind.</summary>
    ReplacedData,
}

/// <summary>A violation with its evidence.</summary>
internal sealed record OracleFinding(Violation Violation, string Evidence)
{
    public override string ToString() => $"{Violation}: {Evidence}";
}
