using DotNext.IO.Log;
using DotNext.Net.Cluster.Consensus.Raft;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Node;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

/// <summary>
/// Which followers the library may count for a round, given how it computes what is committed. Finding numbers as in
/// docs/contributing/raft-log.md.
/// </summary>
public sealed class CommitRuleTests : LogTestBase
{
    /// <summary>
    /// The library commits the middle of the indices that the first majority confirmed with "replicated, of the leader's term": of five voters, entry 4 when
    /// three confirm 4, 4 and 2, although two hold it (tests/upstream/commit-without-majority.sh). Only who got the whole
    /// round may answer so; whoever got a part, or a snapshot, answers "replicated", which the library counts for a round
    /// that ends but not for an index.
    /// </summary>
    [Fact]
    public async Task Finding_15_an_entry_is_committed_only_when_a_majority_of_all_voters_holds_it()
    {
        var path = Directory.CreateTempSubdirectory("raft-idle").FullName;
        try
        {
            await using var log = Open(NewDisk(), new LogStoreOptions(RetainedBytes: 0));
            await log.IncrementTermAsync(Self);
            await log.AppendOwnAsync(NoOp(1));
            for (var i = 2; i <= 4; i++)
            {
                await log.AppendOwnAsync(Command(1, $"entry {i}"));
            }

            // One request brings one entry.
            await using var durable = new DurableLog(log, null!, null!, RaftAddress.Parse("127.0.0.1:1"), path, new(largest: 1, default));
            IPersistentState state = durable;
            Assert.Equal((HeartbeatResult.ReplicatedWithLeaderTerm, 4L), await SendAsync(state, 4, 4));
            Assert.Equal((HeartbeatResult.Replicated, 2L), await SendAsync(state, 2, 4));
            Assert.Equal((HeartbeatResult.Replicated, 3L), await SendAsync(state, 3, 4));

            // A heartbeat to one that has everything.
            Assert.Equal((HeartbeatResult.ReplicatedWithLeaderTerm, 4L), await SendAsync(state, 5, 4));

            Commit(log, 3);
            await log.CompactAsync(3, 1, "state"u8.ToArray(), default);
            Assert.Equal((HeartbeatResult.Replicated, 3L), await SendAsync(state, 1, 4));
            Assert.Equal((HeartbeatResult.ReplicatedWithLeaderTerm, 4L), await SendAsync(state, 4, 4));
        }
        finally
        {
            Directory.Delete(path, true);
        }
    }

    [Fact]
    public async Task Finding_21_a_late_round_brings_every_committed_entry_and_no_other()
    {
        var path = Directory.CreateTempSubdirectory("raft-idle").FullName;
        try
        {
            await using var log = Open(NewDisk(), new LogStoreOptions(RetainedBytes: 0));
            await log.IncrementTermAsync(Self);
            await log.AppendOwnAsync(NoOp(1));
            for (var i = 2; i <= 6; i++) await log.AppendOwnAsync(Command(1, $"entry {i}"));
            log.Agree(new(1, log.LastIndex));
            log.Commit(5);
            await using var durable = new DurableLog(log, null!, null!, RaftAddress.Parse("127.0.0.1:1"), path, new(largest: 1 << 20, default));

            Assert.Equal(5, (await SendAsync(durable, 2, 2)).LastIndex);
            Assert.Equal(5, (await SendAsync(durable, 6, 3)).LastIndex);
        }
        finally
        {
            Directory.Delete(path, true);
        }
    }

    /// <summary>A follower that shows entries which its disk still writes would let its leader count them.</summary>
    [Fact]
    public async Task Entries_that_are_replaced_in_the_batch_that_brings_others_show_none_of_these_before_they_are_durable()
    {
        var disk = NewDisk();
        await using var log = Open(disk);
        await log.UpdateTermAsync(2);
        using SemaphoreSlim entered = new(0), release = new(0);
        disk.OnStep = kind =>
        {
            if (kind == "flush file")
            {
                entered.Release();
                release.Wait();
            }
        };
        var first = log.AppendReplicatedAsync(1, [Command(1, "a")]);
        await entered.WaitAsync();
        var batch = Task.WhenAll(log.AppendReplicatedAsync(2, [Command(1, "b"), Command(1, "c")]), log.AppendReplicatedAsync(3, [Command(2, "d")]));
        release.Release();
        await entered.WaitAsync();
        try
        {
            Assert.Equal((1, 1), (log.LastIndex, log.HeldIndex));
            Assert.Null(log.EntryAt(2));
        }
        finally
        {
            disk.OnStep = _ => { };
            release.Release();
        }

        await first;
        await batch;
        Assert.Equal((3, 3), (log.LastIndex, log.HeldIndex));
    }

    /// <summary>What the library hears of a follower that lacks the entries from the first index on, in a round that ends at the second.</summary>
    private static async Task<(HeartbeatResult Result, long LastIndex)> SendAsync(IPersistentState state, long startIndex, long endIndex)
    {
        var answer = await state.ReadAsync<Result<ReplicationStatus>>(new Follower(startIndex), startIndex, endIndex, CancellationToken.None);
        return (answer.Value.Result, answer.Value.LastIndex);
    }

    /// <summary>Takes whatever it is sent; all of it is of the leader's term.</summary>
    private sealed class Follower(long startIndex) : ILogEntryConsumer<IRaftLogEntry, Result<ReplicationStatus>>
    {
        ValueTask<Result<ReplicationStatus>> ILogEntryConsumer<IRaftLogEntry, Result<ReplicationStatus>>.ReadAsync<TEntryImpl, TList>(
            TList entries, long? snapshotIndex, CancellationToken cancellation)
        {
            var status = new ReplicationStatus
            {
                Result = HeartbeatResult.ReplicatedWithLeaderTerm,
                LastIndex = snapshotIndex ?? startIndex + entries.Count - 1,
            };
            return ValueTask.FromResult(new Result<ReplicationStatus> { Term = 1, Value = status });
        }
    }
}
