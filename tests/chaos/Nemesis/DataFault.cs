using System.Globalization;

namespace Patroni.Raft.ChaosTests.Nemesis;

/// <summary>Faults that endanger the best copy of the data.</summary>
internal enum DataFaultKind
{
    /// <summary>The node comes back from an earlier snapshot of its data, state and Raft directories.</summary>
    Revert,
    /// <summary>An operator promotes a standby with <c>pg_promote</c>.</summary>
    PromoteByHand,
    /// <summary>Replication breaks in the middle of a WAL record of many megabytes.</summary>
    BreakLargeRecord,
    /// <summary>The primary diverges and crashes, and its pg_rewind fails.</summary>
    FailRewind,
    /// <summary>An operator reinitializes a standby, and its pg_basebackup fails.</summary>
    FailClone,
}

/// <summary>The role of the node that a data fault hits.</summary>
internal enum Role
{
    Primary,
    SynchronousStandby,
    OtherStandby,
}

/// <summary>One step of a best-copy run.</summary>
/// <param name="Kind">What happens.</param>
/// <param name="Role">To which node.</param>
/// <param name="Length">How long the primary is down, or replication is broken.</param>
/// <param name="Dose">From 0 to 1: chooses the variant.</param>
/// <param name="LosesPrimary">Whether the primary goes down as well.</param>
/// <param name="Then">An ordinary fault that follows while the cluster recovers.</param>
internal sealed record DataFault(DataFaultKind Kind, Role Role, TimeSpan Length, double Dose, bool LosesPrimary = false, Fault? Then = null)
{
    /// <summary>Each kind at least once.</summary>
    public static IReadOnlyList<DataFault> Tour(TimeSpan ttl) =>
    [
        new(DataFaultKind.Revert, Role.Primary, ttl, 0),
        new(DataFaultKind.Revert, Role.SynchronousStandby, ttl * 1.5, 0, LosesPrimary: true),
        new(DataFaultKind.PromoteByHand, Role.OtherStandby, ttl, 0.2, LosesPrimary: true),
        new(DataFaultKind.BreakLargeRecord, Role.Primary, ttl / 2, 0.1),
        new(DataFaultKind.FailRewind, Role.Primary, ttl, 0.58),
        new(DataFaultKind.FailClone, Role.OtherStandby, ttl, 0.75),
    ];

    /// <summary>An endless schedule that depends only on its arguments.</summary>
    public static IEnumerable<DataFault> Draw(int seed, TimeSpan ttl, int nodes)
    {
        var random = new Random(seed);
        DataFaultKind[] kinds = [DataFaultKind.Revert, DataFaultKind.Revert, DataFaultKind.PromoteByHand, .. Enum.GetValues<DataFaultKind>()];
        while (true)
        {
            random.Shuffle(kinds);
            foreach (DataFaultKind kind in kinds)
            {
                Role role = kind switch
                {
                    DataFaultKind.Revert => (Role)random.Next(3),
                    DataFaultKind.PromoteByHand or DataFaultKind.FailClone => (Role)random.Next(1, 3),
                    _ => Role.Primary,
                };
                // The agent takes a record for bad after 60 s without replay.
                bool outlastsWatch = kind == DataFaultKind.BreakLargeRecord && random.Next(2) == 0;
                TimeSpan length = outlastsWatch ? TimeSpan.FromSeconds(80) : ttl * (0.25 + 1.75 * random.NextDouble());
                bool losesPrimary = kind switch
                {
                    DataFaultKind.Revert => role != Role.Primary && random.Next(2) == 0,
                    DataFaultKind.PromoteByHand or DataFaultKind.BreakLargeRecord => random.Next(2) == 0,
                    _ => false,
                };
                // The log forgets a replaced member, which may be the only one with a complete copy after a data fault.
                Fault? then = random.Next(2) == 0 ? Schedule.Draw(random, ttl, nodes, FaultKind.Replace) : null;
                yield return new(kind, role, length, random.NextDouble(), losesPrimary, then);
            }
        }
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture,
        $"{Kind} on {Role}{(LosesPrimary ? " with loss of the primary" : "")}, {Length.TotalSeconds:F1} s, dose {Dose:F2}");
}
