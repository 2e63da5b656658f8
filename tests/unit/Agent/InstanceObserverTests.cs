using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>What is known of a data directory while something is done to it.</summary>
public sealed class InstanceObserverTests : IDisposable
{
    private static readonly NodeName Self = new("n");
    private readonly string root = Directory.CreateTempSubdirectory("observer-").FullName;

    public void Dispose() => Directory.Delete(root, recursive: true);

    private string In(string name) => Path.Combine(root, name);

    private PostgresSettings Settings => new()
    {
        Name = Self, Scope = "s", DataDir = In("data"), StateDirectory = In("state"), BinDir = In("bin"), ConnectAddress = new("h", 5432),
        PgPass = In("pgpass"), Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" },
    };

    private LocalInstance Instance() => new(Settings, new(In("data"), new("/bin/false", []), NullLogger<GuardKeeper>.Instance), NullLoggerFactory.Instance);

    private OwnerKeeper Owner() => new(() => In("data"), Self, static () => { }, NullLogger<OwnerKeeper>.Instance);

    private void Program(string name, string script)
    {
        Directory.CreateDirectory(In("bin"));
        TestPrograms.Write(In($"bin/{name}"), $"#!/bin/sh\n{script}\n");
    }

    [Fact]
    public async Task What_is_to_be_forgotten_during_a_look_is_forgotten_after_it()
    {
        Directory.CreateDirectory(In("data/global"));
        File.WriteAllText(In("data/global/pg_control"), "");
        File.WriteAllText(In("data/PG_VERSION"), "17\n");
        File.WriteAllText(In("data/backup_label"), "");
        string recorded = Path.Combine(RepositoryFiles.Root, "tests/unit/Postgres/Recorded/pg_controldata-17.txt");
        Program("postgres", "echo 'postgres (PostgreSQL) 17.0'");
        Program("pg_controldata", $"echo >> {In("looks")}\nwhile [ ! -e {In("go")} ]; do sleep 0.02; done\ncat '{recorded}'");
        await using LocalInstance instance = Instance();
        using OwnerKeeper owner = Owner();
        var observer = new InstanceObserver(instance, Self, owner);

        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        Task<Observation> look = observer.LookAsync(1, limit.Token);
        while (!File.Exists(In("looks")))
        {
            if (look.IsCompleted) Assert.Fail($"{(await look).Data}");
            await Task.Delay(10, limit.Token);
        }
        observer.ForgetData();
        File.WriteAllText(In("go"), "");
        Assert.True(Assert.IsType<PresentData>((await look).Data).IsBackup);
        Assert.IsType<PresentData>((await observer.LookAsync(1, limit.Token)).Data);
        Assert.Equal(2, File.ReadAllLines(In("looks")).Length);
        Assert.IsType<PresentData>((await observer.LookAsync(1, limit.Token)).Data);
        Assert.Equal(2, File.ReadAllLines(In("looks")).Length);
    }

    [Fact]
    public async Task Directory_that_is_emptied_during_an_inspection_stays_empty()
    {
        Directory.CreateDirectory(In("data/global"));
        File.WriteAllText(In("data/global/pg_control"), "");
        File.WriteAllText(In("data/PG_VERSION"), "17\n");
        string recorded = Path.Combine(RepositoryFiles.Root, "tests/unit/Postgres/Recorded/pg_controldata-17.txt");
        Program("postgres", "echo 'postgres (PostgreSQL) 17.0'");
        Program("pg_controldata", $"mv {In("data")} {In("old")} && mkdir -m 700 {In("data")}\ncat '{recorded}'");
        await using LocalInstance instance = Instance();
        using OwnerKeeper owner = Owner();

        Observation seen = await new InstanceObserver(instance, Self, owner).LookAsync(1, CancellationToken.None);
        Assert.Empty(Directory.EnumerateFileSystemEntries(In("data")));
        Assert.IsNotType<PresentData>(seen.Data);
    }

    /// <summary>Where there is no program that could start it nothing else is done to it.</summary>
    [Theory]
    [InlineData(true, "backup_label")]
    // As pgBackRest and pg_basebackup leave it when they are told that it is for a standby.
    [InlineData(true, "backup_label", "standby.signal")]
    [InlineData(false, "standby.signal")]
    public async Task A_restored_backup_begins_a_life_of_its_own(bool isRestored, params string[] files)
    {
        foreach (NodeAction start in new NodeAction[] { new StartStandbyAction(null), new RestartAction(null, null) })
            Assert.Equal(isRestored, await BeginsLifeAsync(start, () => DataIncarnation.ReadOrDraw(In("data"), Self), files));
    }

    /// <summary>It has had one since it was whole, and a mark of where its WAL came from that names it.</summary>
    [Fact]
    public async Task A_copy_that_the_agent_made_keeps_its_life_and_a_backup_that_takes_its_place_later_does_not()
    {
        var start = new StartStandbyAction(null);
        Assert.False(await BeginsLifeAsync(start, () => DirectoryWork.CompleteCopy(Settings, null), "backup_label"));
        // What every start of PostgreSQL does, and no backup brings back.
        foreach (string file in Directory.GetFiles(In("data/base/pgsql_tmp"), "pgsql_tmp*")) File.Delete(file);
        Assert.True(await BeginsLifeAsync(start, () => DataIncarnation.Read(In("data"), Self), "backup_label", "standby.signal"));
    }

    /// <summary>Whether data with these files get another life by a start than they had before.</summary>
    private async Task<bool> BeginsLifeAsync(NodeAction start, Func<Incarnation> before, params string[] files)
    {
        Directory.CreateDirectory(In("data/global"));
        File.WriteAllText(In("data/global/pg_control"), "");
        File.WriteAllText(In("data/PG_VERSION"), "17\n");
        foreach (string file in files) File.WriteAllText(In($"data/{file}"), "");
        Incarnation former = before();
        await using LocalInstance instance = Instance();
        var executor = new ActionExecutor(instance, Self, static _ => false, static _ => { }, NullLogger<ActionExecutor>.Instance);
        Assert.NotNull((await executor.RunAsync(start, new(ClusterState.Empty, null, default, former), default)).Failure);
        return DataIncarnation.Read(In("data"), Self) != former;
    }

    [Fact]
    public async Task Looks_keep_the_log_of_postgresql_from_filling_its_disk()
    {
        await using LocalInstance instance = Instance();
        using OwnerKeeper owner = Owner();
        Directory.CreateDirectory(In("state"));
        using (FileStream log = File.Create(instance.Controller.LogFile)) log.SetLength(65 * 1024 * 1024);
        await new InstanceObserver(instance, Self, owner).LookAsync(1, CancellationToken.None);
        Assert.True(SpinWait.SpinUntil(() => new FileInfo(instance.Controller.LogFile).Length == 0, TimeSpan.FromMinutes(1)));
    }
}
