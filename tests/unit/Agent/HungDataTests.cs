using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.Tests.Shared;
using Patroni.Raft.UnitTests.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>The disk of the data directory hangs: what is tried again and again keeps one thread as long as that lasts, and the node is there.</summary>
public sealed class HungDataTests : IDisposable
{
    /// <summary>By then whoever reads the file waits for it, also on a busy machine.</summary>
    private static readonly TimeSpan Soon = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);
    private readonly ConfigurationFixture fixture = new();
    private readonly NodeConfiguration node;
    private readonly PostgresSettings settings;

    public HungDataTests()
    {
        node = fixture.Load(ConfigurationFixture.Minimal).Configuration!;
        // Nobody listens at this port.
        settings = AgentSettings.ForPostgres(node, DynamicConfiguration.Default) with { BinDir = Path.Combine(fixture.Directory, "bin"), Port = 1 };
        Directory.CreateDirectory(In("global"));
    }

    public void Dispose() => fixture.Dispose();

    private string In(string name) => Path.Combine(settings.DataDir, name);

    [Fact]
    public async Task A_look_at_postgresql_does_not_begin_while_another_hangs()
    {
        using var hung = new HungFile(In("postmaster.pid"));
        await using var reader = new StatusReader(settings);
        Assert.IsType<StatusResult.Unresponsive>(await reader.ReadAsync(Soon));
        // Opening the pipe returns when the first look has opened it too. That look then waits for content.
        await using (await Task.Run(() => new FileStream(In("postmaster.pid"), FileMode.Open, FileAccess.Write, FileShare.ReadWrite)).WaitAsync(Limit))
        {
            // Another would get through now.
            hung.MoveAway();
            Assert.IsType<StatusResult.Unresponsive>(await reader.ReadAsync(Soon));
        }
        hung.Dispose();
        // Waits for the first.
        await reader.ReadAsync(Limit);
        Assert.IsType<StatusResult.NotAccepting>(await reader.ReadAsync(Limit));
    }

    [Fact]
    public async Task A_stop_that_is_tried_again_does_not_read_the_control_file_while_the_one_before_still_does()
    {
        File.WriteAllText(In("global/pg_control"), "");
        Directory.CreateDirectory(settings.BinDir);
        string recorded = Path.Combine(RepositoryFiles.Root, "tests/unit/Postgres/Recorded/pg_controldata-17.txt");
        TestPrograms.Write(settings.Binary("pg_controldata"), $"#!/bin/sh\ncat '{recorded}'\n");
        using var hung = new HungFile(In("PG_VERSION"));
        await using LocalInstance instance = new(
            settings, new(settings.DataDir, new("/bin/false", []), NullLogger<GuardKeeper>.Instance), NullLoggerFactory.Instance);
        var executor = new ActionExecutor(instance, node.Name, static _ => false, static _ => { }, NullLogger<ActionExecutor>.Instance);
        Assert.Null(await executor.ReadRunStateAsync());
        // Another would get through now.
        hung.MoveAway();
        File.WriteAllText(In("PG_VERSION"), "17\n");
        Assert.Null(await executor.ReadRunStateAsync());
        hung.Dispose();
        using var limit = new CancellationTokenSource(Limit);
        while (await executor.ReadRunStateAsync() is null) await Task.Delay(10, limit.Token);
    }

    [Fact]
    public async Task A_node_becomes_a_part_of_its_group_also_when_nobody_can_say_what_runs_there()
    {
        using var hung = new HungFile(In("postmaster.pid"));
        var watch = new StrayWatch(node, new("/bin/false", []), NullLoggerFactory.Instance) { LookLimit = TimeSpan.FromMilliseconds(100) };
        Assert.Equal(1, await watch.WhileAsync(async () =>
        {
            // The watch does not begin at once.
            await Task.Delay(Soon);
            return 1;
        }).WaitAsync(Limit));
    }
}
