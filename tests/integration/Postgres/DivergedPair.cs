using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Values;
using Patroni.Raft.UnitTests;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A new leader, and a former primary that has a table "lost" with 500 rows that the leader lacks.</summary>
internal sealed record DivergedPair(TestInstance Target, TestInstance Leader, Lsn Fork) : IAsyncDisposable
{
    public string Mark => DirectoryWork.PathIn(Target.Settings.StateDirectory);

    /// <summary>The former primary still runs.</summary>
    public static async Task<DivergedPair> StartAsync(Func<TestInstance, Task>? beforeFork = null)
    {
        TestInstance target = await TestInstance.PrimaryAsync("a"), leader = await TestInstance.StandbyOfAsync(target, "b");
        if (beforeFork is not null) await beforeFork(target);
        // The fork then lies inside a segment, which both servers have.
        Lsn end = await target.EndOfRecordsAsync();
        await leader.UntilAsync(s => s.ReplayLsn >= end);
        Lsn fork = (await leader.PromoteAsync()).ForkLsn;
        await target.SqlAsync("CREATE TABLE lost AS SELECT generate_series(1, 500) n");
        await leader.SqlAsync("CREATE TABLE kept AS SELECT n, repeat('y', 500) FROM generate_series(1, 10000) n");
        await leader.CheckpointAsync();
        return new(target, leader, fork);
    }

    /// <summary>The target is a stopped standby that has replayed the diverged WAL.</summary>
    public static async Task<DivergedPair> WithStandbyAsync(StopMode stop = StopMode.Fast)
    {
        DivergedPair pair = await StartAsync();
        await pair.Target.StopAsync();
        await pair.Target.StartAsync(LaunchMode.Standby);
        await pair.Target.StopAsync(stop);
        return pair;
    }

    public string InTarget(string path) => Path.Combine(Target.Settings.DataDir, path);

    public string InLeader(string path) => Path.Combine(Leader.Settings.DataDir, path);

    public Task<DirectoryState> InspectAsync() => DataDirectory.InspectAsync(Target.Settings);

    public Task<RewindResult> RewindAsync(PostgresSettings? settings = null, PostgresAddress? address = null) =>
        new Rewinder(settings ?? Target.Settings, NullLogger<Rewinder>.Instance)
            .RunAsync(address ?? Leader.Settings.ConnectAddress, Target.Controller.VerifyStopped()!, Permits.Rewind);

    /// <summary>Rewinds with a shell script in the place of pg_rewind.</summary>
    public async Task<RewindResult> RewindWithAsync(string script)
    {
        string tool = Path.Combine(Target.Root, Path.GetRandomFileName());
        await File.WriteAllTextAsync(tool, $"#!/bin/sh\n{script}\n");
        File.SetUnixFileMode(tool, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        return await RewindAsync(Target.Settings with { BinName = Target.Settings.BinName.SetItem("pg_rewind", tool) });
    }

    public async Task AssertRewindsAndFollowsAsync()
    {
        RewindResult result = await RewindAsync();
        Assert.True(result is RewindResult.Done, result.ToString());
        await AssertFollowsAsync();
    }

    public async Task AssertFollowsAsync()
    {
        await Target.StartAsync(LaunchMode.Standby, Leader);
        Lsn end = await Leader.EndOfRecordsAsync();
        await Target.UntilAsync(s => s.ReplayLsn >= end);
        Assert.Equal(10000L, await Target.SqlAsync("SELECT count(*) FROM kept"));
    }

    public async ValueTask DisposeAsync()
    {
        await Leader.DisposeAsync();
        await Target.DisposeAsync();
    }
}
