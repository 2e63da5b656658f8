using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;
using Patroni.Raft.UnitTests;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>The agent dies after pg_rewind ended and before its mark was removed.</summary>
public sealed class RewindTwiceTests
{
    private static readonly FollowMark Known = new(new(1, 3), new(2), 7);

    /// <summary>Runs a scenario with a former primary, which diverged and is stopped, and the new one.</summary>
    private static async Task WithDivergedAsync(Func<TestInstance, TestInstance, Task> scenario)
    {
        await using TestInstance a = await TestInstance.PrimaryAsync("a");
        await using TestInstance b = await TestInstance.StandbyOfAsync(a, "b");
        await b.UntilAsync(s => s.Receiver is { IsStreaming: true });
        await b.PromoteAsync();
        await a.SqlAsync("CREATE TABLE lost AS SELECT n, repeat('x', 500) AS text FROM generate_series(1, 20000) n");
        await b.SqlAsync("CREATE TABLE kept AS SELECT n, repeat('y', 500) AS text FROM generate_series(1, 20000) n");
        await b.CheckpointAsync();
        await a.StopAsync();
        await scenario(a, b);
    }

    /// <summary>
    /// Rewinds to another instance; behind the last step of pg_rewind something goes wrong, so that nothing is done any more, as when the agent dies.
    /// </summary>
    private static async Task RewindAndDieAsync(TestInstance target, TestInstance source, string wrong)
    {
        string tool = Path.Combine(target.Root, "rewind-and-die");
        await File.WriteAllTextAsync(tool, $"#!/bin/sh\n'{target.Settings.Binary("pg_rewind")}' \"$@\" && {wrong}\n");
        File.SetUnixFileMode(tool, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        Rewinder dies = new(target.Settings with { BinName = target.Settings.BinName.SetItem("pg_rewind", tool) }, NullLogger<Rewinder>.Instance);
        RewindResult result = await dies.RunAsync(source.Settings.ConnectAddress, target.Controller.VerifyStopped()!, Permits.Rewind, Known);
        Assert.True(result is RewindResult.Failed { DirectoryIsHalfDone: true }, result.ToString());
        Assert.True(DataDirectory.WasNeverStarted(target.Settings.DataDir), "pg_rewind did not come to its end");
    }

    [Fact]
    public Task With_the_note_that_it_ended_the_work_is_completed_without_it() => WithDivergedAsync(async (a, b) =>
    {
        // The note gets on, and the tool's output, which comes next, finds no place.
        string log = a.Rewinder.LogFile;
        await RewindAndDieAsync(a, b, $"rm '{log}' && mkdir '{log}'");
        Directory.Delete(log);
        string control = Path.Combine(a.Settings.DataDir, "global", "pg_control");
        byte[] before = await File.ReadAllBytesAsync(control);

        Assert.Null(Assert.IsType<DirectoryState.HalfDone>(await DataDirectory.InspectAsync(a.Settings)).MustBeCloned);
        RewindResult result = await a.Rewinder.RunAsync(b.Settings.ConnectAddress, a.Controller.VerifyStopped()!, Permits.Rewind);
        RewindResult.Done done = Assert.IsType<RewindResult.Done>(result);
        Assert.Equal(before, await File.ReadAllBytesAsync(control));
        Assert.Equal(Known, FollowMarkFile.Read(a.Settings.DataDir, a.Settings.Name, done.Incarnation));
        await a.StartAsync(LaunchMode.Standby, b);
        await a.UntilAsync(s => s is { Receiver.IsStreaming: true, Timeline.Value: 2 });
        Lsn end = await b.EndOfRecordsAsync();
        await a.UntilAsync(s => s.ReplayLsn >= end);
        Assert.Equal(20000L, await a.SqlAsync("SELECT count(*) FROM kept"));
    });

    [Fact]
    public Task Without_the_note_it_is_not_run_again_and_the_directory_is_to_be_cloned() => WithDivergedAsync(async (a, b) =>
    {
        await RewindAndDieAsync(a, b, "exit 1");
        Assert.NotNull(Assert.IsType<DirectoryState.HalfDone>(await DataDirectory.InspectAsync(a.Settings)).MustBeCloned);
        Assert.IsType<RewindResult.Impossible>(await a.Rewinder.RunAsync(b.Settings.ConnectAddress, a.Controller.VerifyStopped()!, Permits.Rewind));
        // Where backup_label has gone already, the control file tells.
        File.Delete(Path.Combine(a.Settings.DataDir, "backup_label"));
        Assert.NotNull(Assert.IsType<DirectoryState.HalfDone>(await DataDirectory.InspectAsync(a.Settings)).MustBeCloned);
        Assert.IsType<RewindResult.Impossible>(await a.Rewinder.RunAsync(b.Settings.ConnectAddress, a.Controller.VerifyStopped()!, Permits.Rewind));
        CloneResult clone = await a.Cloner.RunAsync(new(b.AsSource(), a.Controller.VerifyStopped()!, Permits.Remove));
        Assert.True(clone is CloneResult.Done, clone.ToString());
        await a.StartAsync(LaunchMode.Standby, b);
        await a.UntilAsync(s => s is { Receiver.IsStreaming: true, Timeline.Value: 2 });
    });

    [Fact]
    public Task A_directory_that_was_rewound_and_never_started_is_not_rewound_to_the_next_leader() => WithDivergedAsync(async (a, b) =>
    {
        await using TestInstance c = await TestInstance.StandbyOfAsync(b, "c");
        Lsn end = await b.EndOfRecordsAsync();
        await c.UntilAsync(s => s.ReplayLsn >= end);
        await c.PromoteAsync();
        await c.CheckpointAsync();
        // What is copied now is more than the next leader ever had.
        await b.SqlAsync("CREATE TABLE late AS SELECT n FROM generate_series(1, 20000) n");
        await b.CheckpointAsync();
        Assert.IsType<RewindResult.Done>(await a.Rewinder.RunAsync(b.Settings.ConnectAddress, a.Controller.VerifyStopped()!, Permits.Rewind));
        string label = Path.Combine(a.Settings.DataDir, "backup_label");
        string before = await File.ReadAllTextAsync(label);
        RewindResult result = await a.Rewinder.RunAsync(c.Settings.ConnectAddress, a.Controller.VerifyStopped()!, Permits.Rewind);
        Assert.True(result is RewindResult.Impossible, result.ToString());
        Assert.Equal(before, await File.ReadAllTextAsync(label));
    });
}
