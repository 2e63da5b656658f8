using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Patroni.Raft.UnitTests;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>What an action does on a real instance before it does what cannot be undone.</summary>
public sealed class ActionExecutorTests
{
    private static readonly NodeName Leader = new("a"), Replica = new("b");

    [Fact]
    public async Task Data_are_removed_only_when_the_member_that_replaces_them_answers()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("a");
        await using TestInstance standby = await TestInstance.StandbyOfAsync(primary, "b");
        ulong system = (await primary.StatusAsync()).SystemIdentifier;
        await standby.StopAsync();
        await using LocalInstance local = Local(standby);
        var remove = new RemoveDataAction(Permits.Remove) { ReplacedBy = Leader };

        Assert.NotNull(await RunAsync(local, remove, StateWith(primary, system + 1)));
        await primary.StopAsync(StopMode.Immediate);
        Assert.Contains("cannot connect to", await RunAsync(local, remove, StateWith(primary, system)), StringComparison.Ordinal);
        Assert.IsType<DirectoryState.Valid>(await DataDirectory.InspectAsync(standby.Settings));

        await primary.StartAsync(LaunchMode.Primary);
        Assert.Null(await RunAsync(local, remove, StateWith(primary, system)));
        Assert.IsType<DirectoryState.Empty>(await DataDirectory.InspectAsync(standby.Settings));
    }

    [Fact]
    public async Task Unreadable_directory_of_a_silent_primary_keeps_the_last_observed_end_of_WAL()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("a");
        await using LocalInstance local = Local(primary);
        string data = primary.Settings.DataDir, version = Path.Combine(data, "PG_VERSION");
        using var owner = new OwnerKeeper(() => data, Leader, static () => { }, NullLogger<OwnerKeeper>.Instance);
        var observer = new InstanceObserver(local, Leader, owner);
        Task<Observation> AnsweredAsync() => Wait.ForAsync("an answer",
            async () => await observer.LookAsync(0, default) is { Server: PrimaryServer, Data: PresentData } seen ? seen : null);
        await AnsweredAsync();
        await primary.SqlAsync("CREATE TABLE written ()");
        var reported = (PresentData)(await AnsweredAsync()).Data;

        IReadOnlyList<int> processes = ProcessControl.WorkingIn(data);
        foreach (int id in processes) ProcessControl.Signal(id, ProcessControl.SigStop);
        File.Move(version, version + ".hidden");
        observer.ForgetData();
        Observation blind = await observer.LookAsync(0, default);
        File.Move(version + ".hidden", version);
        foreach (int id in processes) ProcessControl.Signal(id, ProcessControl.SigCont);

        Assert.Equal(reported.WalEnd, Assert.IsType<PresentData>(blind.Data).WalEnd);
    }

    /// <summary>After an accepted restore, the HA loop sees the new postmaster before the first observation of it.</summary>
    [Fact]
    public async Task The_status_of_the_previous_postmaster_does_not_choose_the_WAL_files_to_watch()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("a");
        await using LocalInstance local = Local(primary);
        using var owner = new OwnerKeeper(() => primary.Settings.DataDir, Leader, static () => { }, NullLogger<OwnerKeeper>.Instance);
        var observer = new InstanceObserver(local, Leader, owner);
        Task<Observation> AnsweredAsync() => Wait.ForAsync("an answer",
            async () => await observer.LookAsync(0, default) is { Server: PrimaryServer, Control: not null } seen ? seen : null);
        Observation previous = await AnsweredAsync();
        await primary.StopAsync();
        await primary.StartAsync(LaunchMode.Standby);
        await primary.PromoteAsync();
        await primary.SqlAsync("SELECT pg_switch_wal()::text");
        await primary.CheckpointAsync();
        Observation current = await AnsweredAsync();

        var manager = new LostWalManager(local, default);
        manager.Look(previous);
        string segment = (string)(await primary.SqlAsync("SELECT pg_walfile_name(pg_current_wal_lsn())"))!;
        File.Delete(Path.Combine(primary.Settings.DataDir, "pg_wal", segment));

        Assert.Equal(segment, await Wait.ForAsync("the report of a loss", () =>
        {
            manager.Look(current);
            return Task.FromResult(manager.Lost);
        }));
    }

    /// <summary>A replica is marked before it is pointed to anybody, and not taken for disconnected before PostgreSQL is.</summary>
    [Fact]
    public async Task A_replica_is_marked_first_and_disconnected_for_sure()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("a");
        await using TestInstance standby = await TestInstance.StandbyOfAsync(primary, "b", static settings => settings with { UseSlots = false });
        InstanceStatus status = await standby.UntilAsync(s => s.Receiver is { IsStreaming: true });
        await using LocalInstance local = Local(standby);
        Assert.NotNull(local.Controller.Adopt());
        ClusterState state = StateWith(primary, status.SystemIdentifier);
        Incarnation life = DataIncarnation.Read(standby.Settings.DataDir, Replica);

        await standby.SqlAsync("SELECT pg_wal_replay_pause()");
        // Before version 14 it is called paused although it still waits for a record, and disconnects.
        await primary.SqlAsync("SELECT txid_current()");
        await standby.UntilAsync(s => s.ReplayPaused && s.ReceiveLsn > s.ReplayLsn);
        // A busy PostgreSQL may take longer than the action waits for it: the agent repeats it.
        await Wait.UntilAsync("the reason", async () =>
            (await RunAsync(local, new FollowAction(null), state, status, life))?.Contains("replay is paused", StringComparison.Ordinal) == true);
        await standby.SqlAsync("SELECT pg_wal_replay_resume()");
        // The files say so already; PostgreSQL is told once more and asked.
        await Wait.UntilAsync("it to be disconnected", async () => await RunAsync(local, new FollowAction(null), state, status, life) is null);
        Assert.Null((await standby.StatusAsync()).Receiver);

        FollowMark mark = new(new(1, 9), new(1), 21);
        Assert.Null(await RunAsync(local, new FollowAction(Leader) { Mark = mark }, state, status, life));
        Assert.Equal(mark, FollowMarkFile.Read(standby.Settings.DataDir, Replica, life));
        await standby.UntilAsync(s => s.Receiver is { IsStreaming: true });
    }

    [Fact]
    public async Task Start_that_is_fenced_does_not_blame_PostgreSQL()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("a");
        await using TestInstance standby = await TestInstance.StandbyOfAsync(primary, "b");
        await standby.StopAsync();
        string program = Path.Combine(standby.Root, "postgres"), launched = program + ".launched";
        await File.WriteAllTextAsync(program, $"""
            #!/bin/sh
            case " $* " in *" -C "* | *" --version "*) ;; *) : >{launched}; exec sleep 600 ;; esac
            exec {Product.PostgresBinaries}/postgres "$@"
            """);
        File.SetUnixFileMode(program, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        PostgresSettings settings = standby.Settings with { BinName = standby.Settings.BinName.SetItem("postgres", program) };
        using var guard = new GuardKeeper(settings.DataDir, new(Product.Program, []), NullLogger<GuardKeeper>.Instance);
        Assert.Null(guard.Prepare());
        guard.Start();
        await Wait.UntilAsync("the guard", () => guard.Pid is not null);
        await using var local = new LocalInstance(settings, guard, NullLoggerFactory.Instance);

        ClusterState state = StateWith(primary, (await primary.StatusAsync()).SystemIdentifier);
        Task<string?> start = RunAsync(local, new StartStandbyAction(Leader), state);
        await Wait.UntilAsync("the launch", () => start.IsCompleted || (File.Exists(launched) && local.Controller.Current is not null));
        await local.Controller.FenceAsync(TimeSpan.FromSeconds(Wait.Seconds));
        string? failure = await start;
        guard.End(TimeSpan.FromSeconds(Wait.Seconds));

        Assert.Equal("PostgreSQL exited during startup: automatic fencing killed it", failure);
    }

    private static LocalInstance Local(TestInstance instance) =>
        new(instance.Settings, new GuardKeeper(instance.Settings.DataDir, new("/bin/false", []), NullLogger<GuardKeeper>.Instance), NullLoggerFactory.Instance);

    private static ClusterState StateWith(TestInstance leader, ulong system) => ClusterState.Empty with
    {
        SystemIdentifier = system,
        Members = ClusterState.Empty.Members.Add(Leader,
            new(Leader, MemberPresence.Alive, new() { Host = leader.Settings.ConnectAddress.Host, Port = leader.Settings.ConnectAddress.Port }, 1)),
    };

    private static async Task<string?> RunAsync(LocalInstance local, NodeAction action, ClusterState state, InstanceStatus? status = null,
        Incarnation life = default) =>
        (await new ActionExecutor(local, Replica, static _ => false, static _ => { }, NullLogger<ActionExecutor>.Instance)
            .RunAsync(action, new(state, status, default, life), default)).Failure;
}
