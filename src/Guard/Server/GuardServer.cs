using System.Collections.Immutable;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Guard.Server;

/// <summary>
/// The guard of one instance, a process of its own: it starts PostgreSQL and has it promoted, each only under a lease it knows, and kills all
/// of it when that lease ends, whatever became of the agent. Three threads share one immutable <see cref="GuardState"/> and no lock: talking to the
/// agent never waits for a disk, carrying out an order may, and neither can hold up the fence.
/// </summary>
internal sealed unsafe class GuardServer : IDisposable
{
    private const int HelloLimitMs = 5_000;
    private const int TickMs = 1_000;
    private const int ConnectionsWaiting = 4;
    private const int FenceWaitMs = 5_000;
    private const int FailureMs = 50;
    private static readonly TimeSpan AddressLimit = TimeSpan.FromMilliseconds(200), AddressOrderLimit = TimeSpan.FromSeconds(2);
    private readonly GuardFiles files;
    private readonly LeaseFile leaseFile;
    private readonly string version;
    private readonly ImmutableArray<string> notes;
    private readonly long graceMs;
    private readonly InstanceController controller;
    private readonly GuardFence? fence;
    private readonly GuardAddresses addresses;
    private readonly Reaper reaper;
    private readonly byte[] buffer = new byte[GuardMessage.MaximumBytes];
    private readonly List<(GuardConnection Connection, long SinceMs)> waiting = [];
    private readonly InstanceLock ofPlace;
    private readonly InstanceLock ofDirectory;
    private int listener;
    private FileIdentity? listensAt;
    private bool isAway;
    private HeldLease? left;
    private volatile FenceFacts? untold;
    private readonly int wake = Libc.EventFd(0, Libc.OCloexec);
    private volatile GuardConnection? agent;
    private Thread? adopting;
    private GuardState state = GuardState.Empty;
    private long aloneSinceMs = BootClock.NowMs;
    private int ended;

    /// <summary>Listens; the caller holds the lock of the instance.</summary>
    /// <param name="files">Files of the instance.</param>
    /// <param name="version">Version of the program.</param>
    /// <param name="notes">What was not permitted.</param>
    /// <param name="graceMs">How long it stays without an agent and without PostgreSQL.</param>
    /// <param name="ofPlace">The lock of the place of the files.</param>
    /// <param name="ofDirectory">The lock of the data directory.</param>
    internal GuardServer(GuardFiles files, string version, ImmutableArray<string> notes, long graceMs, InstanceLock ofPlace, InstanceLock ofDirectory)
    {
        this.files = files;
        reaper = new((pid, exit) => RunningCalls.Reaped(files.Directory, pid, exit.IsSuccess));
        leaseFile = new(files);
        this.ofPlace = ofPlace;
        this.ofDirectory = ofDirectory;
        this.version = version;
        this.notes = notes;
        this.graceMs = graceMs;
        controller = new(files.DataDir, "", "", Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance,
            new DirectLauncher(files.DataDir, WhyNotWritable, Environment.ProcessId));
        controller.Adopt();
        // We hold the lock: a socket that is there belongs to a guard that is dead.
        _ = Libc.Unlink(files.Socket);
        listener = Libc.ListenAt(files.Socket);
        if (listener < 0) throw new IOException($"cannot listen at {files.Socket}: {Libc.Describe(-listener)}");
        listensAt = Libc.Identify(files.Socket);
        addresses = new(() => Volatile.Read(ref state), Prolong, text => agent?.Say(text));
        fence = new(files, controller, () => Volatile.Read(ref state), Try, TellFenced);
    }

    /// <summary>Serves until it is told to end, or nobody needs it.</summary>
    internal void Run()
    {
        while (Volatile.Read(ref ended) == 0)
            try
            {
                Turn();
            }
            catch (Exception)
            {
                // With this thread the process would end, and the fence with it. What memory or descriptors were missing for is asked again by the agent.
                _ = Libc.Poll(null, 0, FailureMs);
            }
    }

    private void Turn()
    {
        const int fixedCount = 3;
        Libc.PollFd* fds = stackalloc Libc.PollFd[fixedCount + ConnectionsWaiting];
        GuardConnection? connected = agent;
        fds[0] = new() { Fd = listener, Events = Libc.PollIn };
        fds[1] = new() { Fd = connected?.Fd ?? -1, Events = Libc.PollIn };
        fds[2] = new() { Fd = wake, Events = Libc.PollIn };
        for (int i = 0; i < waiting.Count; i++) fds[fixedCount + i] = new() { Fd = waiting[i].Connection.Fd, Events = Libc.PollIn };
        int count = fixedCount + waiting.Count;
        if (Libc.Poll(fds, (nuint)count, TickMs) < 0 && Libc.LastError != Libc.EINTR) throw new IOException($"poll failed: {Libc.Describe(Libc.LastError)}");
        // From the last to the first: those that have become the agent, or are gone, leave the list.
        for (int i = count - fixedCount - 1; i >= 0; i--)
            if (fds[fixedCount + i].Revents != 0 || BootClock.NowMs - waiting[i].SinceMs > HelloLimitMs) Greet(i);
        if (fds[1].Revents != 0 && ReferenceEquals(agent, connected)) Receive(connected!);
        if (fds[0].Revents != 0) Accept();
        StayReachable();
        if (agent is null) EndWhenUseless();
    }

    /// <summary>
    /// Whoever cleans up, fills or covers the place of the socket must not part guard and agents: the place is looked at with every tick, made anew, and gets
    /// what the next agent needs to go on, also when none lives now that could write it.
    /// </summary>
    private void StayReachable()
    {
        if (untold is { } report && files.WriteReport(report)) untold = null;
        if (!isAway && listensAt is { } known && Libc.Identify(files.Socket) == known)
        {
            if (agent is null) LeaveLease();
            return;
        }
        isAway = true;
        if (files.Prepare() is not null || !ofPlace.TryTakeFile(files.Lock)) return;
        _ = Libc.Unlink(files.Socket);
        int fd = Libc.ListenAt(files.Socket);
        if (fd < 0) return;
        Libc.Close(listener);
        listener = fd;
        listensAt = Libc.Identify(files.Socket);
        isAway = false;
        if (agent is null) LeaveLease();
        agent?.Say($"The directory of the lease file and the guard's socket disappeared and was re-created: {files.Directory}");
    }

    /// <summary>
    /// Writes the lease into a file that was lost, when no agent is there that could. Only into one that does not exist: what is in a file is the word of
    /// an agent, also that a lease was ended.
    /// </summary>
    private void LeaveLease()
    {
        if (Volatile.Read(ref state) is not { IsArmed: true, Lease: { } lease } || File.Exists(files.Lease)) return;
        if (leaseFile.Write(lease) && leaseFile.Problem.Length == 0) left = lease;
    }

    /// <summary>What an agent ends or shortens may have reached the file before the guard wrote an older lease there: the agent's word is the last.</summary>
    private void CorrectLeft(HeldLease? told)
    {
        if (left is not { } written) return;
        bool lasts = told is not null && told.Epoch == written.Epoch && (told.Unbounded || !written.Unbounded && told.DeadlineMs >= written.DeadlineMs);
        if (!lasts && leaseFile.Write(told)) left = told;
    }

    private void TellFenced(FenceFacts facts)
    {
        if (!files.WriteReport(facts)) untold = facts;
        agent?.Send(new GuardMessage.Fenced(facts));
    }

    public void Dispose()
    {
        addresses.Dispose();
        fence?.Dispose();
        agent?.Dispose();
        foreach ((GuardConnection connection, _) in waiting) connection.Dispose();
        Libc.Close(listener);
        _ = Libc.Unlink(files.Socket);
        controller.Dispose();
    }

    private void Accept()
    {
        int fd = Libc.Accept(listener);
        if (fd < 0)
        {
            // Who waits to be let in stays readable: without a pause this would be all that the thread does.
            if (fd is not (-Libc.EAGAIN or -Libc.EINTR)) _ = Libc.Poll(null, 0, FailureMs);
            return;
        }
        var connection = new GuardConnection(fd);
        if (waiting.Count == ConnectionsWaiting || Libc.Peer(fd) is not { } peer || peer.Uid != Libc.GetEuid()) connection.Dispose();
        else waiting.Add((connection, BootClock.NowMs));
    }

    private void Greet(int index)
    {
        GuardConnection connection = waiting[index].Connection;
        waiting.RemoveAt(index);
        int length = Libc.Receive(connection.Fd, buffer);
        if (length <= 0 || GuardCodec.Decode(buffer.AsSpan(0, length)) is not GuardMessage.Hello hello)
        {
            connection.Dispose();
            return;
        }
        byte common = Math.Min(hello.Newest, GuardMessage.NewestVersion);
        if (common < Math.Max(hello.Oldest, GuardMessage.OldestVersion)) common = 0;
        else
        {
            // The newest agent wins: an older one that comes to life again must not order anything.
            agent?.Dispose();
            LeaveLease();
            Change(static known => known.NewAgent());
            connection.Version = common;
            agent = connection;
        }
        GuardState known = Volatile.Read(ref state);
        ImmutableArray<string> denied = GuardFence.PriorityProblem is { } problem
            ? notes.Add($"the guard has no raised priority, so a heavy load can delay fencing ({problem})")
            : notes;
        connection.Send(new GuardMessage.Welcome(
            common, version, known.IsArmed, known.ArmedUnder, known.Lease?.DeadlineMs ?? 0,
            controller.Current?.Pid ?? 0, denied, known.Lease, untold));
        if (common == 0) connection.Dispose();
    }

    private void Receive(GuardConnection connection)
    {
        int length = Libc.Receive(connection.Fd, buffer);
        if (length == -Libc.EAGAIN) return;
        if (length <= 0 || GuardCodec.Decode(buffer.AsSpan(0, length)) is not GuardMessage.Request request)
        {
            agent = null;
            connection.Dispose();
            aloneSinceMs = BootClock.NowMs;
            return;
        }
        switch (request)
        {
            case GuardMessage.Ping:
                connection.Send(new GuardMessage.Done(request.Id, null, 0));
                break;
            case GuardMessage.Lease lease:
                long addressedMs = Volatile.Read(ref state).AddressesEndMs;
                string? refusal = Try(known => known.Tell(lease.Held, lease.MayBeWritable));
                // What is acknowledged to be shorter must be so for the kernel too.
                if (Volatile.Read(ref state).AddressesEndMs < addressedMs) addresses.Settle(AddressLimit);
                if (refusal is null) CorrectLeft(lease.Held);
                connection.Send(new GuardMessage.Done(request.Id, refusal, 0));
                // Somebody else has started it: whose children its backends are should be known before a fence asks. One thread at a time: a disk that hangs
                // holds it as long as renewals come, and all memory is locked here.
                if (lease.MayBeWritable && controller.Current is null && adopting is not { IsAlive: true })
                {
                    adopting = new(() => controller.Adopt(), 256 * 1024) { IsBackground = true, Name = "adopt" };
                    adopting.Start();
                }
                break;
            case GuardMessage.Addresses order:
                // In the order in which the agent said it. The kernel may take its time over the rest.
                string? refused = Try(known => known.Address(order.Under));
                if (refused is null) addresses.Take(order.List);
                new Thread(() => connection.Send(new GuardMessage.Done(order.Id, refused ?? addresses.WhyNotSo(AddressOrderLimit), 0)), 256 * 1024)
                {
                    IsBackground = true,
                    Name = "order",
                }.Start();
                break;
            default:
                // What touches the data directory may wait for its disk for ever.
                new Thread(() => CarryOut(connection, request), 256 * 1024) { IsBackground = true, Name = "order" }.Start();
                break;
        }
    }

    private void CarryOut(GuardConnection connection, GuardMessage.Request request)
    {
        string? refusal;
        int pid = 0;
        try
        {
            (refusal, pid) = request switch
            {
                GuardMessage.Launch launch => Launch(launch.Order),
                GuardMessage.Promote promote => (Promote(promote), 0),
                _ => (End(), 0),
            };
        }
        catch (Exception error)
        {
            // An order that fails is an answer; a guard that ends of it leaves PostgreSQL alone.
            refusal = $"the guard failed: {ErrorText.Of(error)}";
        }
        connection.Send(new GuardMessage.Done(request.Id, refusal, pid));
        if (request is not GuardMessage.End || refusal is not null) return;
        Volatile.Write(ref ended, 1);
        ulong one = 1;
        _ = Libc.Write(wake, (byte*)&one, 8);
    }

    private string? WhyNotMine() =>
        ofDirectory.TryTakeDirectory(files.DataDir)
            ? null
            : $"another guard already protects {files.DataDir}, through a different path or an earlier socket directory";

    private (string? Refusal, int Pid) Launch(LaunchOrder order)
    {
        if (WhyNotMine() is { } other) return (other, 0);
        // Bootstrap's private start is reachable for nobody but the agent, before the cluster has a primary at all.
        string? refusal = order.Request.Mode == LaunchMode.Primary ? BeginWritable(order.Request.Epoch) : BeginStandby();
        if (refusal is not null) return (refusal, 0);
        try
        {
            LaunchResult result = controller.CarryOut(order);
            if (result is not LaunchResult.Launched { Postmaster: var started }) return (((LaunchResult.Refused)result).Reason, 0);
            reaper.Begin();
            GuardPrivileges.RestoreOomScore(started.Pid);
            return (null, started.Pid);
        }
        finally
        {
            Change(static known => known.End());
        }
    }

    /// <summary>
    /// What follows a primary must not inherit its arm: a fence that is due because the former primary gave its lease up would kill the standby. That nothing
    /// of the former one is left is proven here, before anything is started.
    /// </summary>
    private string? BeginStandby() => AfterFence(() =>
    {
        GuardState known = Volatile.Read(ref state);
        if (known.Fencing) return GuardState.UnderFence;
        if (controller.VerifyStopped() is not null) return Try(now => now.BeginStandby(known.Orders));
        return Volatile.Read(ref state).Fencing ? GuardState.UnderFence : $"PostgreSQL processes are still running: {controller.Scan()}";
    });

    /// <summary>Takes a step as soon as no fence forbids it.</summary>
    private static string? AfterFence(Func<string?> step)
    {
        long limit = BootClock.NowMs + FenceWaitMs;
        while (true)
        {
            string? refusal = step();
            if (!ReferenceEquals(refusal, GuardState.UnderFence) || BootClock.NowMs >= limit) return refusal;
            Thread.Sleep(1);
        }
    }

    /// <summary>A renewal may be in the file whose message was lost, and while nothing is armed nobody else looks into it.</summary>
    private string? BeginWritable(Epoch epoch) => AfterFence(() =>
    {
        HeldLease? before = Volatile.Read(ref state).Lease;
        HeldLease? renewed = leaseFile.Read();
        return Try(known => known.Prolong(renewed, before).Begin(epoch, BootClock.NowMs));
    });

    private string? Promote(GuardMessage.Promote promote)
    {
        if (WhyNotMine() is { } other) return other;
        if (BeginWritable(promote.Mark.Epoch) is { } refusal) return refusal;
        try
        {
            if (controller.Current is null) controller.Adopt();
            return (controller.Promote(promote.Mark) as SignalResult.Refused)?.Reason;
        }
        finally
        {
            Change(static known => known.End());
        }
    }

    private string? End()
    {
        long orders = Volatile.Read(ref state).Orders;
        if (controller.VerifyStopped() is null) return $"PostgreSQL processes are still running: {controller.Scan()}";
        Change(known => known.Emptied(orders));
        return Volatile.Read(ref state) is { IsArmed: false, UnderWay: 0 } ? null : "the guard is still executing another request";
    }

    private void EndWhenUseless()
    {
        if (BootClock.NowMs - aloneSinceMs < graceMs) return;
        aloneSinceMs = BootClock.NowMs;
        if (controller.Current is null && End() is null) Volatile.Write(ref ended, 1);
    }

    /// <summary>A renewal may be in the file whose message was lost.</summary>
    private void Prolong()
    {
        HeldLease? before = Volatile.Read(ref state).Lease, renewed = leaseFile.Read();
        if (renewed is not null) Change(known => known.Prolong(renewed, before));
    }

    /// <summary>Why nothing may become writable at this moment, or null.</summary>
    private string? WhyNotWritable() =>
        Volatile.Read(ref state).Prolong(leaseFile.Read()).FenceDueMs is { } due && due <= BootClock.NowMs
            ? "the lease expired before the guard could start or promote PostgreSQL"
            : null;

    private string? Try(Func<GuardState, (GuardState State, string? Refusal)> change)
    {
        while (true)
        {
            GuardState before = Volatile.Read(ref state);
            (GuardState after, string? refusal) = change(before);
            if (refusal is not null) return refusal;
            if (!ReferenceEquals(Interlocked.CompareExchange(ref state, after, before), before)) continue;
            // The fence's thread may be first to change something.
            fence?.Wake();
            addresses?.Wake();
            return null;
        }
    }

    private void Change(Func<GuardState, GuardState> change) => Try(known => (change(known), null));
}
