using Patroni.Raft.Cli.Sandbox.Faults;

namespace Patroni.Raft.Cli.Sandbox.Reports;

/// <summary>Why a run failed. Shrinking keeps the code the same.</summary>
/// <param name="Code">One of the constants, which the JSON and JUnit reports contain.</param>
/// <param name="Message">The evidence.</param>
internal sealed record Failure(string Code, string Message)
{
    public const string TwoPrimaries = "two_primaries", LostCommits = "lost_commits", InconsistentData = "inconsistent_data";
    public const string NoRecovery = "no_recovery", CommandFailed = "command_failed", CommandTimeout = "command_timeout";
    public const string FaultMissed = "fault_missed";

    /// <summary>Whether the command failed after an execution that had succeeded.</summary>
    public bool IsInRepetition { get; init; }
}

/// <summary>What the built-in workload saw during one fault.</summary>
/// <param name="Fault">The fault.</param>
/// <param name="Node">The primary at which the fault was aimed.</param>
/// <param name="PrimaryAfter">Null if the cluster did not recover.</param>
/// <param name="Outage">The longest time without an acknowledged commit.</param>
/// <param name="LostCommits">Null if the final data could not be read.</param>
internal sealed record FaultResult(Fault Fault, string Node, string? PrimaryAfter, TimeSpan Outage, int? LostCommits)
{
    /// <summary>Whether lost-ack found no commit of a client.</summary>
    public bool IsMissed { get; init; }
}

/// <summary>One schedule on one cluster.</summary>
/// <param name="Seed">Null for a given schedule.</param>
/// <param name="Schedule">The planned faults.</param>
/// <param name="Faults">The injected faults. A failure ends the schedule early.</param>
/// <param name="Commits">The acknowledged commits of the built-in workload.</param>
/// <param name="Duration">Including the bootstrap.</param>
/// <param name="Failure">Null if the run passed.</param>
internal sealed record RunResult(
    long? Seed, IReadOnlyList<Fault> Schedule, IReadOnlyList<FaultResult> Faults, long Commits, TimeSpan Duration, Failure? Failure)
{
    /// <summary>The commits of the user's command whose wait for a synchronous standby was cancelled.</summary>
    public int CancelledCommits { get; init; }
}

/// <summary>The result of the <c>sandbox</c> command.</summary>
/// <param name="Runs">The finished runs. Only the last one can have failed.</param>
internal sealed record SandboxReport(IReadOnlyList<RunResult> Runs)
{
    /// <summary>The shortest schedule that has shown the failure.</summary>
    public IReadOnlyList<Fault>? FailingSchedule { get; init; }

    /// <summary>Whether shrinking has finished.</summary>
    public bool IsMinimal { get; init; }

    /// <summary>The shell command that runs <see cref="FailingSchedule"/>.</summary>
    public string? Replay { get; init; }

    /// <summary>Why the sandbox stopped early.</summary>
    public string? Error { get; init; }

    public Failure? Failure => Runs is [.., var last] ? last.Failure : null;
}
