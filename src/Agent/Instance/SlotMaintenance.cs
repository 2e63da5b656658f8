using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Slots;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Carries out, beside the loop, what <see cref="SlotPlan"/> says of the node's replication slots.</summary>
public sealed partial class SlotMaintenance(LocalInstance instance, ILogger<SlotMaintenance> logger)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);
    private const long FirstPauseMs = 1000;
    private const int MostFailures = 4;
    private int busy, failures;
    private long pausedUntilMs, endedMs, lastServerStart;
    private AdvancePace pace;
    private volatile string lastingProblem = "";

    /// <summary>What has failed in at least two runs in a row; empty when nothing has.</summary>
    public string Problem => lastingProblem;

    /// <summary>
    /// Whether it makes and moves the logical slots, and nothing else. PostgreSQL waits for every transaction that is open when one is made, which may take
    /// hours, and decodes all WAL by which one is moved: what others need is not to wait for that.
    /// </summary>
    public bool KeepsFeeds { get; init; }

    /// <summary>Gets what was done, for the cluster's history.</summary>
    public Action<SlotDuty>? Done { get; init; }

    /// <summary>Begins what there is to do, if nothing of it is under way.</summary>
    /// <param name="plan">The plan.</param>
    /// <param name="lookedMs">When the look at PostgreSQL began that it was made from, CLOCK_BOOTTIME milliseconds.</param>
    /// <param name="serverStart">When PostgreSQL started. A restart can remove the cause of a failure, so it ends the pause between attempts.</param>
    public void Maintain(ImmutableArray<SlotDuty> plan, long lookedMs, long serverStart = 0)
    {
        ImmutableArray<SlotDuty> duties = plan.RemoveAll(
            duty => duty.Step == SlotStep.Keep || KeepsFeeds != duty is { Step: SlotStep.Create or SlotStep.Advance or SlotStep.Mark, Feed: not null });
        if (duties.IsEmpty) lastingProblem = "";
        if (BootClock.NowMs < pace.NextMs) duties = duties.RemoveAll(static duty => duty.Step == SlotStep.Advance);
        if (duties.IsEmpty || Interlocked.Exchange(ref busy, 1) == 1) return;
        if (serverStart != lastServerStart) (lastServerStart, failures, pausedUntilMs) = (serverStart, 0, 0);
        // What a run did is seen only by a look that began after it.
        if (lookedMs <= endedMs || BootClock.NowMs < pausedUntilMs) Volatile.Write(ref busy, 0);
        else _ = instance.Jobs.Run("the maintenance of slots", () => RunAsync(duties));
    }

    /// <summary>Drops a slot because an operator said so; null when it is gone, else why not.</summary>
    public async Task<string?> DropAsync(string name, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(QueryTimeout.Login + Limit);
        SlotDuty drop = new(name, SlotOwner.Unknown, SlotStep.Drop, SlotRule.Operator);
        SlotChanges changes = instance.Controller.VerifyStopped() is { } proof ? DropFiles(drop, proof) : await CarryOutAsync([drop], limit.Token);
        if (changes.Done.IsEmpty) return changes.Problems.FirstOrDefault() ?? $"slot {name} is in use or no longer "
            + "exists; check with 'patroni-raft slots'";
        LogDropped(name, "requested by an operator");
        Done?.Invoke(changes.Done[0]);
        return null;
    }

    /// <summary>PostgreSQL cannot run on the disk that the slot has filled.</summary>
    private SlotChanges DropFiles(SlotDuty drop, VerifiedStopped proof)
    {
        try
        {
            SlotDirectories.Remove(instance.Settings, proof, drop.Name);
            return new([drop], []);
        }
        catch (Exception error) when (PassingFailure.Is(error))
        {
            return new([], [$"slot {drop.Name} could not be dropped: {ErrorText.Of(error)}; repeat the command"]);
        }
    }

    private async Task<SlotChanges> CarryOutAsync(ImmutableArray<SlotDuty> duties, CancellationToken cancellation)
    {
        PostgresSettings settings = instance.Settings;
        if (KeepsFeeds) return await KeepFeedsAsync(settings, duties, cancellation);
        await using LocalServer server = ServerFor(duties, settings, Limit);
        await using LocalServer replication = LocalServer.ForReplication(settings);
        return await Slots.CarryOutAsync(server, replication, duties, cancellation);
    }

    /// <summary>Under writes, slots advance all the time.</summary>
    private static LocalServer ServerFor(ImmutableArray<SlotDuty> duties, PostgresSettings settings, TimeSpan? limit) =>
        duties.All(static duty => duty.Step is SlotStep.Advance or SlotStep.Keep)
            ? LocalServer.ForPolling(settings, limit)
            : LocalServer.Of(settings, limit);

    /// <summary>A logical slot belongs to a database, and is made and moved in it.</summary>
    private async Task<SlotChanges> KeepFeedsAsync(PostgresSettings settings, ImmutableArray<SlotDuty> duties, CancellationToken cancellation)
    {
        SlotChanges all = new([], []);
        long decodedMs = 0;
        foreach (SlotDuty duty in duties)
        {
            await using LocalServer server = ServerFor([duty], settings, null).Visiting(settings, duty.Feed!.Database);
            SlotChanges made = await (duty.Step == SlotStep.Mark
                ? Slots.MarkAsync(settings, duty, cancellation)
                : Slots.CarryOutAsync(server, server, [duty], cancellation));
            all = new([.. all.Done, .. made.Done], [.. all.Problems, .. made.Problems]);
            if (duty.Step == SlotStep.Advance) decodedMs += made.WorkMs;
        }
        if (decodedMs > 0) pace = AdvancePace.After(decodedMs, BootClock.NowMs);
        return all;
    }

    private async Task RunAsync(ImmutableArray<SlotDuty> duties)
    {
        try
        {
            // A cancelled logical slot would begin its decoding again. Freeing a physical slot takes a second login.
            using var limit = new CancellationTokenSource(KeepsFeeds ? Timeout.InfiniteTimeSpan : (2 * QueryTimeout.Login) + Limit);
            SlotChanges changes = await CarryOutAsync(duties, limit.Token);
            foreach (SlotDuty duty in changes.Done)
            {
                Tell(duty);
                Done?.Invoke(duty);
            }
            foreach (string problem in changes.Problems) LogProblem(problem);
            // What does not work is tried again less and less often, and each time says why.
            failures = changes.Problems.IsEmpty ? 0 : Math.Min(failures + 1, MostFailures);
            lastingProblem = failures < 2 ? "" : $"replication slots cannot be maintained ({string.Join("; ", changes.Problems)}); run 'patroni-raft slots'";
            pausedUntilMs = failures == 0 ? 0 : BootClock.NowMs + (FirstPauseMs << failures);
            // WAL that nobody needs any more is removed by a checkpoint only.
            if (changes.Done.Any(static duty => duty.Rule == SlotRule.GivenUp)
                && (await instance.Commands.CheckpointAsync(limit.Token)).Error is { } error) LogProblem(error);
        }
        finally
        {
            endedMs = BootClock.NowMs;
            Volatile.Write(ref busy, 0);
        }
    }

    private void Tell(SlotDuty duty)
    {
        switch (duty)
        {
            case { Step: SlotStep.Create }:
                LogCreated(duty.Name, duty.Reason);
                break;
            case { Step: SlotStep.Mark }:
                LogMarked(duty.Name);
                break;
            case { Step: SlotStep.Drop, Rule: SlotRule.GivenUp }:
                LogFeedGivenUp(duty.Name);
                break;
            case { Step: SlotStep.Drop }:
                LogDropped(duty.Name, duty.Reason);
                break;
            case { Rule: SlotRule.GivenUp }:
                LogGivenUp(duty.Name);
                break;
            case { Rule: SlotRule.Lost }:
                LogLost(duty.Name);
                break;
            case { Step: SlotStep.Renew or SlotStep.Free }:
                LogRenewed(duty.Name, duty.Reason);
                break;
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Created replication slot {Slot} ({Reason})")]
    private partial void LogCreated(string slot, string reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "Enabled failover for replication slot {Slot}: PostgreSQL now "
        + "synchronizes the slot to the standbys")]
    private partial void LogMarked(string slot);

    [LoggerMessage(Level = LogLevel.Information, Message = "Dropped replication slot {Slot} ({Reason})")]
    private partial void LogDropped(string slot, string reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "Re-created replication slot {Slot} ({Reason})")]
    private partial void LogRenewed(string slot, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Advanced the inactive replication slot {Slot} to the end of the "
        + "WAL, because its retained WAL would have filled the disk. The member that uses the slot may need "
        + "'patroni-raft reinit CLUSTER MEMBER'")]
    private partial void LogGivenUp(string slot);

    [LoggerMessage(Level = LogLevel.Warning,
        Message = "Dropped the inactive logical replication slot {Slot}, because its retained WAL would have filled the "
            + "disk. Resynchronize the slot's consumer")]
    private partial void LogFeedGivenUp(string slot);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Replication slot {Slot} was lost: PostgreSQL invalidated it "
        + "(max_slot_wal_keep_size or idle_replication_slot_timeout). The agent re-creates the slot. If restore_command "
        + "cannot fetch the missing WAL, run 'patroni-raft reinit CLUSTER MEMBER' for the slot's member")]
    private partial void LogLost(string slot);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot maintain the replication slots: {Problem}")]
    private partial void LogProblem(string problem);
}
