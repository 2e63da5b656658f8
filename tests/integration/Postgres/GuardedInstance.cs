using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>An instance whose PostgreSQL a guard launches, and the agent's side of that guard.</summary>
internal sealed class GuardedInstance : IAsyncDisposable
{
    private GuardedInstance(TestInstance instance)
    {
        Instance = instance;
        Files = new(instance.Settings.DataDir);
        Keeper = NewKeeper();
        Controller = NewController(Keeper);
    }

    public TestInstance Instance { get; }
    public GuardFiles Files { get; }
    public GuardKeeper Keeper { get; }
    public InstanceController Controller { get; }

    public static async Task<GuardedInstance> MakeAsync(Func<Patroni.Raft.Postgres.PostgresSettings, Patroni.Raft.Postgres.PostgresSettings>? change = null)
    {
        TestInstance instance = await TestInstance.PrimaryAsync("a", change);
        await instance.StopAsync(StopMode.Immediate);
        GuardedInstance guarded = new(instance);
        // An order waits for a guard that is being started, but not for as long as a busy machine may take.
        await Wait.UntilAsync("the guard", () => guarded.Keeper.Pid is not null);
        return guarded;
    }

    /// <summary>With a lease that lasts, and PostgreSQL as primary under it.</summary>
    public static async Task<GuardedInstance> LeadingAsync(Epoch epoch,
        Func<Patroni.Raft.Postgres.PostgresSettings, Patroni.Raft.Postgres.PostgresSettings>? change = null)
    {
        GuardedInstance guarded = await MakeAsync(change);
        guarded.Hold(epoch, 120_000);
        await guarded.StartPrimaryAsync(epoch);
        return guarded;
    }

    public static GuardKeeper KeeperOf(string dataDir, string? version = null)
    {
        string[] product = Product.Executable;
        return new(dataDir, new(ShellWords.Resolve(product[0]), [.. product[1..]]),
            NullLogger<GuardKeeper>.Instance, version);
    }

    public GuardKeeper NewKeeper(string? version = null)
    {
        GuardKeeper keeper = KeeperOf(Instance.Settings.DataDir, version);
        Assert.Null(keeper.Prepare());
        if (keeper.Inherit(new LeaseFile(Instance.Settings.DataDir).Read()) is { } left)
        {
            keeper.Tell(left, false);
            keeper.Declare(true);
        }
        keeper.Start();
        return keeper;
    }

    public InstanceController NewController(GuardKeeper keeper) => new(
        Instance.Settings.DataDir, Instance.Settings.Binary("postgres"), Instance.Controller.LogFile, NullLogger<InstanceController>.Instance, keeper);

    /// <summary>A lease that lasts, as an agent has one after a renewal.</summary>
    public void Hold(Epoch epoch, long milliseconds) => Tell(new(epoch, BootClock.NowMs + milliseconds, false));

    /// <summary>
    /// Tells file and guard, as the agent does; whether all of them know. A guard that could not answer in time, on a busy machine, is told again.
    /// </summary>
    public bool Tell(HeldLease? lease, int attempts = 5) => Tell(Keeper, lease, attempts);

    public async Task<bool> TellAsync(GuardKeeper keeper, HeldLease lease)
    {
        await Wait.UntilAsync("the guard", () => keeper.Pid is not null);
        return Tell(keeper, lease, 5);
    }

    private bool Tell(GuardKeeper keeper, HeldLease? lease, int attempts)
    {
        bool isWritten = new LeaseFile(Instance.Settings.DataDir).Write(lease);
        return TellByMessage(keeper, lease, attempts) && isWritten;
    }

    /// <summary>The same without the file.</summary>
    public static bool TellByMessage(GuardKeeper keeper, HeldLease? lease, int attempts = 5)
    {
        while (attempts-- > 0)
            if (keeper.Tell(lease, true)) return true;
        return false;
    }

    public async Task<LaunchResult> LaunchAsync(LaunchMode mode, Epoch epoch)
    {
        ControlData control = await Instance.ControlAsync();
        Patroni.Raft.Postgres.Configuration.ConfiguredRole role = mode == LaunchMode.Primary
            ? new Patroni.Raft.Postgres.Configuration.ConfiguredRole.Primary() : new Patroni.Raft.Postgres.Configuration.ConfiguredRole.Standby(null);
        Instance.Configuration.Write(role, control.MajorVersion);
        return Controller.Launch(new(mode, epoch, Instance.Configuration.CommandLine(mode, control)));
    }

    public async Task StartPrimaryAsync(Epoch epoch)
    {
        Keeper.Declare(true);
        LaunchResult launch = await LaunchAsync(LaunchMode.Primary, epoch);
        Postmaster postmaster = Assert.IsType<LaunchResult.Launched>(launch).Postmaster;
        StartProgress progress = await Controller.WaitReadyAsync(postmaster, TimeSpan.FromSeconds(60));
        Assert.True(progress is StartProgress.Ready, progress.ToString());
        // Launched by the guard, not by this process.
        Assert.Equal(Keeper.Pid, ProcFs.ReadStat(postmaster.Pid)?.ParentPid);
    }

    /// <summary>
    /// Waits until nothing of PostgreSQL is left, by the look that decides whether it may be started again: what is dying may have left the data
    /// directory, and is the guard's still.
    /// </summary>
    public Task GoneAsync() => Wait.UntilAsync("an empty scan", () => Controller.VerifyStopped() is not null);

    public async ValueTask DisposeAsync()
    {
        Keeper.Dispose();
        Controller.Dispose();
        foreach (int id in ProcessControl.GuardsOf(Instance.Settings.DataDir)) Libc.Kill(id, Libc.SigKill);
        await Instance.DisposeAsync();
        Files.Remove();
    }
}
