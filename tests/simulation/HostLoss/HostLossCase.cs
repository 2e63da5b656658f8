namespace Patroni.Raft.Simulation.HostLoss;

/// <summary>The planned work during which a host is lost.</summary>
internal enum Work
{
    Switchover,
    RestartPrimary,
    RestartStandby,
    StopPrimaryService,
    StopStandbyService,
    StopSuccessorService,
    RollingRestart,
    RollingReboot,
    ShutDownPrimaryFirst,
    ShutDownTogether,
    ShutDownPrimaryLast,
    StopAndStartCluster,
    RestartPrimaryAgent,
    RestartStandbyAgent,
    Join,
    Removal,
    Replacement,
    InterruptPrimary,
    InterruptStandby,
}

/// <summary>One case of <see cref="Plot.HostLoss"/>.</summary>
/// <param name="Members">The number of members with PostgreSQL. Two members have a witness.</param>
/// <param name="Work">The planned work.</param>
/// <param name="Step">After how many steps of the work the host is lost; null if no host is lost.</param>
/// <param name="Victim">The index of that host.</param>
internal sealed record HostLossCase(int Members, Work Work, int? Step = null, int Victim = 0)
{
    /// <summary>The settings of <c>init</c>.</summary>
    public const string Settings = """
        {"ttl":9,"loop_wait":1,"primary_recovery_timeout":15,
         "synchronous_mode":"quorum","synchronous_mode_strict":"auto","synchronous_cross_site":"prefer_remote"}
        """;

    /// <summary>Every cluster with every work, without a loss.</summary>
    public static HostLossCase[] Undisturbed { get; } =
        [.. from members in (int[])[3, 2, 5] from work in Enum.GetValues<Work>() select new HostLossCase(members, work)];

    /// <summary>The fault of a standby that takes the place of the planned work; otherwise null.</summary>
    public ImpairedCase? Impaired { get; init; }

    /// <summary>Whether a new host joins. With three voters, the manual adds a successor before it removes a live member.</summary>
    public bool HasNewcomer => Work == Work.Join || (Work == Work.Replacement && Members + Witnesses == 3);

    /// <summary>A join and a removal need one more host.</summary>
    public int DataNodes => Members + (HasNewcomer || Work == Work.Removal ? 1 : 0);

    public int Witnesses => Members == 2 ? 1 : 0;

    /// <summary>The case that a seed stands for where the plot runs with random seeds.</summary>
    public static HostLossCase Of(ulong seed)
    {
        var rng = new Rng(seed ^ 0x1057);
        HostLossCase work = rng.Pick(Undisturbed);
        return work with { Step = rng.Between(0, 40), Victim = rng.Between(0, work.DataNodes + work.Witnesses - 1) };
    }

    public override string ToString() =>
        Impaired is not null ? $"{Members}/{Impaired}" : $"{Members}/{Work}{(Step is null ? "" : $"/{Step}/{Victim}")}";
}
