using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Finds out why a standby does not become consistent. A restored backup accepts no connections until it has its WAL, so only its log or its
/// upstream can tell.
/// </summary>
/// <param name="instance">The instance. Its log is read outside of the HA loop, because the disk may hang.</param>
internal sealed class StartingStandbyMonitor(LocalInstance instance)
{
    private const long PatienceMs = 5_000, IntervalMs = 1_000;
    private readonly UpstreamMonitor upstream = new(instance.Jobs);
    private readonly BackgroundJob<StreamProblem> log = instance.Jobs.Create<StreamProblem>("reading the PostgreSQL log");

    /// <summary>The problem, or null. Called by the HA loop alone.</summary>
    /// <param name="seen">The latest observation.</param>
    /// <param name="source">The upstream; null when the agent does not know it.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public MemberProblem? Look(Observation seen, NodeName? source, long nowMs)
    {
        if (seen.Server is not ServerStarting { IsStopping: false } starting || nowMs - starting.SinceMs < PatienceMs)
        {
            log.Reset();
            return null;
        }
        log.Start(log.Last is null ? 0 : IntervalMs, _ => Task.FromResult(ReadLog()), CancellationToken.None);
        return Describe(log.Last?.Value ?? StreamProblem.None, source) ?? Probe(starting.SinceMs, source);
    }

    /// <summary>Refused connections can push the last attempt to stream out of the part that is read.</summary>
    private StreamProblem ReadLog()
    {
        string text = instance.Controller.ReadLog();
        return ReplicationLog.HasAttempt(text) ? StreamProblem.InLog(text) : log.Last?.Value ?? StreamProblem.None;
    }

    private MemberProblem? Probe(long sinceMs, NodeName? source) => instance.Controller.Current is { } postmaster
        ? Describe(upstream.Look(sinceMs, limit => UpstreamProbe.RunAsync(instance.Settings, postmaster, limit)), source)
        : null;

    /// <summary>The problem of a standby whose upstream refuses the connection.</summary>
    public static MemberProblem? Refused(string reason, NodeName? source)
    {
        if (reason.Length == 0) return null;
        string server = NameOf(source);
        // TLS and DNS errors come from this node's libpq and have no severity.
        return new(ProblemCodes.ReplicationRefused, reason.StartsWith("FATAL:", StringComparison.Ordinal)
            ? $"not streaming: {server} rejected the replication connection ({reason})"
            : $"not streaming: the replication connection to {server} failed ({reason})");
    }

    private static string NameOf(NodeName? source) => RemotePrimary.Is(source) ? "the remote primary" : source?.Value ?? "the upstream server";

    private static MemberProblem? Describe(StreamProblem problem, NodeName? source) => (problem.MissingSegment, problem.SlotProblem) switch
    {
        ({ Length: > 0 } segment, _) => new(ProblemCodes.WalRemoved, $"PostgreSQL cannot finish starting, because {NameOf(source)} has removed WAL segment "
            + $"{segment}; provide that segment through restore_command, or reinitialize this member with 'patroni-raft reinit CLUSTER MEMBER --force'"),
        (_, { Length: > 0 } slot) => StreamTracker.OfSlot(NameOf(source), slot),
        _ => Refused(problem.Refusal, source),
    };
}
