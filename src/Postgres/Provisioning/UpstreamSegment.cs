using Npgsql;
using Npgsql.Replication;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Shows what a new WAL receiver would write over the segment in which a standby's valid WAL ends.</summary>
public static class UpstreamSegment
{
    private static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(10);

    /// <summary>Streams that segment without a slot, and compares it with the standby's file up to that end.</summary>
    /// <remarks>No answer is no evidence, so any other error of the upstream is thrown.</remarks>
    public static async Task<UpstreamCopy> CompareAsync(
        PostgresSettings settings, WalPosition end, int segmentBytes, CancellationToken cancellation)
    {
        string configuration = DurableFile.TryRead(new ServerConfiguration(settings).ConfigurationFile) ?? "";
        if (new PostgresqlConf(settings).RoleIn(configuration) is not ConfiguredRole.Standby { Upstream: { } upstream })
            return UpstreamCopy.Unknown;
        int length = (int)(end.Lsn.Value % (ulong)segmentBytes);
        string path = Path.Combine(settings.DataDir, "pg_wal", Divergence.SegmentName(end.Timeline, end.Lsn, segmentBytes));
        try
        {
            await using Stream own = File.Exists(path) ? File.OpenRead(path) : Stream.Null;
            await using LocalServer server = LocalServer.At(upstream.Address, settings.Replication, "", null);
            using QueryTimeout login = new(SilenceLimit, cancellation);
            await using var connection = await server.OpenReplicationAsync<PhysicalReplicationConnection>(login);
            using var silence = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            silence.CancelAfter(SilenceLimit);
            await foreach (XLogDataMessage message in connection.StartReplication(
                null, new(end.Lsn.Value - (ulong)length), silence.Token, end.Timeline.Value))
            {
                byte[] theirs = new byte[Math.Min(message.Data.Length, length)], ours = new byte[theirs.Length];
                await message.Data.ReadExactlyAsync(theirs, silence.Token);
                await own.ReadAtLeastAsync(ours, ours.Length, throwOnEndOfStream: false, silence.Token);
                // Zeros are what the standby's own file may have lost.
                if (ours.Where((value, index) => value != 0 && value != theirs[index]).Any()) return UpstreamCopy.Lost;
                if ((length -= theirs.Length) == 0) return UpstreamCopy.Same;
                silence.CancelAfter(SilenceLimit);
            }
        }
        catch (PostgresException error) when (error.SqlState is PostgresErrorCodes.UndefinedFile or PostgresErrorCodes.DataCorrupted)
        {
            return UpstreamCopy.Lost;
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new TimeoutException($"{upstream.Address} sent nothing for {SilenceLimit.TotalSeconds} s");
        }
        return UpstreamCopy.Unknown;
    }
}
