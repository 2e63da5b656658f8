using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Guard.Server;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Guard.Client;

/// <summary>
/// The agent's side of the guard: finds a running one or starts it, tells it of the lease, has it launch and promote PostgreSQL, notices at once
/// when it is gone and brings another. While there is none nothing is launched or promoted, and the agent's own fence is all there is.
/// </summary>
public sealed partial class GuardKeeper : ILauncher, IDisposable
{
    /// <summary>The released name of its logger, which <c>log.loggers</c> and log filters match.</summary>
    public const string LoggerName = "Patroni.Raft.Postgres.Guard.Client.GuardKeeper";

    private static readonly TimeSpan HelloLimit = TimeSpan.FromSeconds(5), StartLimit = TimeSpan.FromSeconds(20), InheritLimit = TimeSpan.FromSeconds(3),
        PingInterval = TimeSpan.FromSeconds(2), PingLimit = TimeSpan.FromSeconds(5), TellLimit = TimeSpan.FromSeconds(1), OrderLimit = TimeSpan.FromSeconds(60),
        ConnectPause = TimeSpan.FromMilliseconds(5),
        RetryPause = TimeSpan.FromMilliseconds(250), AddressLimit = TimeSpan.FromSeconds(4);
    private const long ElsewhereMs = 5_000;
    private readonly GuardFiles files;
    private readonly GuardCommand command;
    private readonly string version;
    private readonly ILogger log;
    private readonly Lock gate = new();
    private readonly ManualResetEventSlim connected = new();
    private readonly ManualResetEventSlim disposing = new();
    private GuardClient? client;
    private HeldLease? lease;
    private bool mayBeWritable;
    private long missingSinceMs = BootClock.NowMs;
    private int ownPid;
    private string problem = "the guard is starting";
    private FenceFacts? fenced;

    /// <summary>Prepares; <see cref="Start"/> begins.</summary>
    /// <param name="dataDir">Data directory.</param>
    /// <param name="command">How to start a guard.</param>
    /// <param name="logger">Log.</param>
    /// <param name="version">This build; null for the program's own.</param>
    public GuardKeeper(string dataDir, GuardCommand command, ILogger logger, string? version = null)
    {
        files = new(dataDir);
        this.command = command;
        this.version = version ?? GuardProgram.Version;
        log = logger;
    }

    /// <summary>Makes a controller whose PostgreSQL is launched and promoted by this guard.</summary>
    public InstanceController CreateController(string dataDir, string serverBinary, string logFile, ILogger<InstanceController> logger) =>
        new(dataDir, serverBinary, logFile, logger, this);

    /// <summary>Raised when the guard came, went, or fenced.</summary>
    public event Action? Changed;

    /// <summary>The volatile files, which agent and guard share.</summary>
    public GuardFiles Files => files;

    /// <summary>Since when there is no guard, CLOCK_BOOTTIME milliseconds; null while there is one.</summary>
    public long? MissingSinceMs
    {
        get
        {
            lock (gate) return client is null ? missingSinceMs : null;
        }
    }

    /// <summary>Why there is none, in words.</summary>
    public string Problem
    {
        get
        {
            lock (gate) return problem;
        }
    }

    /// <summary>The guard's process number; null while there is none.</summary>
    public int? Pid
    {
        get
        {
            lock (gate) return client?.Pid;
        }
    }

    /// <summary>Whether the guard is one that another agent has started, and may know of things that this one does not.</summary>
    public bool IsInherited
    {
        get
        {
            lock (gate) return client is not null && client.Pid != ownPid;
        }
    }

    /// <summary>The newest fence that a guard of this instance reported and that was not forgotten; null when there is none.</summary>
    public FenceFacts? Fenced
    {
        get
        {
            lock (gate) return fenced;
        }
    }

    /// <summary>The cluster's history has the report: it need not be kept any longer.</summary>
    public void Forget(FenceFacts report)
    {
        files.Forget(report);
        lock (gate)
            if (fenced == report) fenced = null;
    }

    /// <summary>Makes the directory of the lease file and the guard; a string says why it cannot be used.</summary>
    public string? Prepare() => files.Prepare();

    /// <summary>Begins to keep a guard. What an earlier life of the agent left has been told by now: a running guard believes what it hears first.</summary>
    public void Start() => new Thread(Keep, 256 * 1024) { IsBackground = true, Name = "guard" }.Start();

    /// <summary>
    /// The lease that an earlier life of the agent left, before anything is told to anybody: what is in the file, or what a running guard knows,
    /// which lasts longer when the file was lost or could not be written. A guard whose place was lost makes it anew within a second, which is waited for.
    /// </summary>
    /// <param name="file">What is in the lease file.</param>
    public HeldLease? Inherit(HeldLease? file)
    {
        var clock = Stopwatch.StartNew();
        do
        {
            // One that is stopped costs no more of a lease that is known from the file.
            if (GuardClient.Connect(files.Socket, version, file is null ? HelloLimit : TellLimit, static _ => { }, static _ => { }).Client is { } found)
            {
                HeldLease? known = found.Welcome.IsArmed ? found.Welcome.Held : null;
                found.Dispose();
                if (file is null || known is null || known.Epoch != file.Epoch) return file ?? known;
                return known.Unbounded || (!file.Unbounded && known.DeadlineMs > file.DeadlineMs) ? known : file;
            }
            if (file is not null || !InstanceLock.IsHeld(files.DataDir)) return file;
            files.Follow();
        }
        while (!disposing.Wait(ConnectPause) && clock.Elapsed < InheritLimit);
        return file;
    }

    /// <summary>
    /// Tells the lease in force, whatever is in the lease file: that may be lost or full. With <paramref name="wait"/> the guard has acknowledged it when
    /// this returns true.
    /// </summary>
    public bool Tell(HeldLease? held, bool wait)
    {
        Task<GuardMessage.Done> answer;
        lock (gate)
        {
            lease = held;
            if (client is null) return false;
            answer = Say(client);
        }
        return !wait || answer.Wait(TellLimit) && answer.Result.Refusal is null;
    }

    /// <summary>Declares whether the instance may be writable under the lease; the guard keeps to its own orders besides.</summary>
    public void Declare(bool writable)
    {
        lock (gate)
        {
            mayBeWritable = writable;
            if (client is not null) Say(client);
        }
    }

    /// <summary>Says which addresses follow the primary, and under which leadership they are here, or null when they are not.</summary>
    /// <returns>Whether no guard goes on with what it was told before; and what is wrong, or nothing.</returns>
    public async Task<(bool IsTold, string Problem)> SetAddressesAsync(Epoch? under, AddressList list)
    {
        GuardClient? asked;
        lock (gate) asked = client;
        if (asked is null) return (true, $"the guard, which manages the virtual IP, is unavailable: {Problem}");
        // One of an earlier version stays as long as its PostgreSQL runs.
        if (asked.Welcome.Version < 3)
        {
            string version = asked.Welcome.GuardVersion;
            return (true, $"the running guard has version {version}, which does not support virtual IPs; restart "
                + "PostgreSQL to replace the guard");
        }
        try
        {
            GuardMessage.Done done = await asked.Ask(new GuardMessage.Addresses(under, list)).WaitAsync(AddressLimit);
            return (true, done.Refusal ?? "");
        }
        catch (TimeoutException)
        {
            return (false, "the guard did not respond in time");
        }
    }

    /// <summary>The guard: it starts PostgreSQL and nothing else, and what its postmaster leaves behind becomes its.</summary>
    int ILauncher.OrphansGoTo
    {
        get
        {
            lock (gate) return client is { IsClosed: false } guard ? guard.Pid : 0;
        }
    }

    (ProcessWatch? Watch, string? Error) ILauncher.Launch(LaunchOrder order)
    {
        // Nothing runs now: the moment to replace a guard of another version.
        GuardClient? old;
        lock (gate) old = client;
        if (old is not null && WhyOutdated(old) is { } outdated) Replace(old, outdated);
        if (Order(new GuardMessage.Launch(order)) is not { } done) return (null, Unanswered);
        if (done.Refusal is { } refusal) return (null, refusal);
        // A postmaster that gives up at once must be handled like any other failed start.
        return (ProcessWatch.TryOpen(done.Pid) ?? ProcessWatch.OfExited(done.Pid), null);
    }

    SignalResult ILauncher.Promote(Postmaster postmaster, PromotionMarkFile mark) => Order(new GuardMessage.Promote(mark)) switch
    {
        null => new SignalResult.Refused(Unanswered),
        { Refusal: { } refusal } => new SignalResult.Refused(refusal),
        _ => new SignalResult.Sent(),
    };

    /// <summary>Ends the guard if nothing of the instance is left, and removes its files; false when it stays.</summary>
    public bool End(TimeSpan limit)
    {
        GuardClient? asked;
        lock (gate) asked = client;
        disposing.Set();
        if (asked?.Ask(new GuardMessage.End(), limit) is not { Refusal: null }) return false;
        asked.WaitClosed(limit);
        files.Remove();
        return true;
    }

    /// <summary>Leaves the guard to the next agent.</summary>
    public void Dispose()
    {
        disposing.Set();
        lock (gate) client?.Dispose();
    }

    private string Unanswered => $"the guard did not respond ({Problem})";

    private GuardMessage.Done? Order(GuardMessage.Request request)
    {
        var clock = Stopwatch.StartNew();
        while (clock.Elapsed < HelloLimit + HelloLimit)
        {
            GuardClient? asked;
            lock (gate) asked = client;
            if (asked is { IsClosed: false }) return asked.Ask(request, OrderLimit);
            if (disposing.IsSet) return null;
            connected.Wait(RetryPause);
        }
        return null;
    }

    /// <summary>Says what is in force. Under the gate, so that nothing older overtakes it.</summary>
    private Task<GuardMessage.Done> Say(GuardClient to) => to.Ask(new GuardMessage.Lease(lease, mayBeWritable && lease is not null));
}
