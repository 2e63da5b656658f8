using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Endpoints;

/// <summary><c>GET /archive</c> and <c>DELETE /archive/gaps</c>.</summary>
internal static class ArchiveEndpoints
{
    private const int Attempts = 5;

    public static Task List(HttpContext context, ApiContext api) => Reply.Json(context, ArchiveState.Of(api.View.Snapshot.State) is { } archive
        ? new ArchiveResponse(true, [.. archive.Unarchived.Select(wal => Describe(archive, wal))])
        : new(false, []));

    public static async Task DismissGaps(HttpContext context, ApiContext api)
    {
        ClusterState state = await api.ReadAsync(context.RequestAborted);
        WalSet gaps = ArchiveState.Of(state)?.Gaps() ?? default;
        (int status, string text) = (404, "No gap in the WAL archive is recorded.");
        // The primary changes the record whenever it has archived a segment.
        for (int attempt = 0; attempt < Attempts && status != 200 && !gaps.IsEmpty && ArchiveState.Of(state) is { } archive; attempt++)
        {
            (Outcome outcome, state) = await api.ProposeAsync(context, new SetArchiveState(archive.Version, archive.Settle(gaps)));
            (status, text) = outcome.IsAccepted
                ? (200, $"Dismissed {string.Join(", ", gaps.Ranges.Select(files => files.Describe(archive.SegmentBytes)))}.")
                : (409, outcome.Reason);
        }
        RequestRecord.Keep(context);
        await Reply.Text(context, status, text);
    }

    private static UnarchivedInfo Describe(ArchiveState archive, UnarchivedWal wal) => new(
        State: wal.IsGap ? "gap" : wal.Files.Timeline < archive.Timeline ? "backlog" : "current",
        First: wal.Files.Name(archive.SegmentBytes),
        Last: wal.Files.End == SegmentRange.OpenEnd ? null : SegmentRange.Of(wal.Files.Timeline, wal.Files.End - 1).Name(archive.SegmentBytes),
        Member: wal.Owner?.Value);
}
