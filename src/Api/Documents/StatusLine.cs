using System.Numerics;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary>A node in one line, as <c>systemctl status</c> shows it: its role, how far behind it is, and why it is not at rest.</summary>
public static class StatusLine
{
    private const long MiB = 1024 * 1024;

    /// <summary>The line. It changes when something happened, not with every byte that is written.</summary>
    public static string Of(NodeSnapshot snapshot)
    {
        // Before the first turn of the HA loop nothing is known.
        if (snapshot is { IsWitness: false, Postgres: null, Rule: null, Refusal: "" }) return "starting";
        var view = new StatusView(snapshot);
        string what = snapshot.IsWitness ? "witness" : view.Role switch
        {
            PostgresRole.Uninitialized => "no data yet",
            _ when !view.IsRunning => $"{PostgresText.Of(view.Role)}, {PostgresText.Of(snapshot.Report.State)}",
            PostgresRole.Primary => $"primary, timeline {snapshot.Postgres?.Timeline ?? snapshot.Report.Timeline}",
            _ => Standby(view),
        };
        string why = Why(snapshot);
        string line = why.Length == 0 ? what : $"{what}: {why}";
        return line.ReplaceLineEndings(" ");
    }

    private static string Standby(StatusView view)
    {
        string source = view.Snapshot.Upstream is { } upstream ? $" of {upstream}" : "";
        string how = view.ReplicationState.Length > 0 ? view.ReplicationState : "not streaming";
        return $"{PostgresText.Of(view.Role)}{source}, {how}, lag {Rounded(Lsn.Lag(view.Replayed, view.LeaderLsn))}";
    }

    /// <summary>To powers of two: the exact number is in <c>list</c>.</summary>
    private static string Rounded(long bytes) => bytes < MiB ? "below 1 MiB" : $"over {1L << BitOperations.Log2((ulong)(bytes / MiB))} MiB";

    private static string Why(NodeSnapshot snapshot)
    {
        if (snapshot.IsRemoved) return "removed from the Raft group";
        if (snapshot.Report.DiskTrouble.Length > 0) return snapshot.Report.DiskTrouble;
        if (snapshot.Report.Note.Length > 0) return snapshot.Report.Note;
        if (snapshot.Refusal.Length > 0) return snapshot.Refusal;
        if (snapshot.ActionProgress.Length > 0) return snapshot.ActionProgress;
        if (snapshot.State.Settings.Pause) return "the cluster is paused";
        if (snapshot.State.Lease is null) return snapshot.Reason.Length > 0 ? $"no leader; {snapshot.Reason}" : "no leader";
        return snapshot.IsWitness || snapshot.Rule?.Kind == RuleKind.Rest ? "" : snapshot.Reason;
    }
}
