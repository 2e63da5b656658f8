using System.Collections.Concurrent;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Guard.Client;

/// <summary>
/// The agent's end of a connection to the guard. Requests may be made from any thread and are answered by number; a thread of its own reads, so that
/// an answer, or the end of the guard, is noticed when the thread pool is starved too.
/// </summary>
internal sealed unsafe class GuardClient : IDisposable
{
    private readonly ConcurrentDictionary<long, TaskCompletionSource<GuardMessage.Done>> pending = new();
    private readonly TaskCompletionSource<GuardMessage.Welcome?> welcome = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ManualResetEventSlim closed = new();
    private readonly Action<FenceFacts?> fenced;
    private readonly Action<string> said;
    private readonly int fd;
    private readonly int pidfd;
    private readonly Lock gate = new();
    private bool open = true;
    private long lastId;

    private GuardClient(int fd, int pid, Action<FenceFacts?> fenced, Action<string> said)
    {
        this.fd = fd;
        this.said = said;
        this.fenced = fenced;
        Pid = pid;
        pidfd = Libc.PidfdOpen(pid);
        new Thread(Read, 256 * 1024) { IsBackground = true, Name = "guard-reader" }.Start();
    }

    /// <summary>The guard's process.</summary>
    internal int Pid { get; }
    /// <summary>What it said first.</summary>
    internal GuardMessage.Welcome Welcome => welcome.Task.Result!;

    /// <summary>Connects and says hello. Without a client: whether anybody listens who does not answer, then with its process number.</summary>
    internal static (GuardClient? Client, int? SilentPid) Connect(
        string path, string version, TimeSpan limit, Action<FenceFacts?> fenced, Action<string> said)
    {
        int fd = Libc.ConnectTo(path);
        if (fd < 0) return (null, null);
        if (Libc.Peer(fd) is not { } peer)
        {
            Libc.Close(fd);
            return (null, null);
        }
        var client = new GuardClient(fd, peer.Pid, fenced, said);
        client.Send(GuardCodec.Encode(new GuardMessage.Hello(GuardMessage.OldestVersion, GuardMessage.NewestVersion, version)));
        if (client.welcome.Task.Wait(limit) && client.welcome.Task.Result is not null) return (client, null);
        bool ended = client.closed.IsSet;
        client.Dispose();
        return (null, ended ? null : peer.Pid);
    }

    /// <summary>Sends a request without waiting for its answer.</summary>
    internal Task<GuardMessage.Done> Ask(GuardMessage.Request request)
    {
        long id = Interlocked.Increment(ref lastId);
        var answer = new TaskCompletionSource<GuardMessage.Done>(TaskCreationOptions.RunContinuationsAsynchronously);
        pending[id] = answer;
        byte[] bytes = GuardCodec.Encode(request with { Id = id });
        if (bytes.Length > GuardMessage.MaximumBytes) Fail(id, TooLong(bytes.Length));
        else if (!Send(bytes) || closed.IsSet) Fail(id, "the connection to the guard was lost");
        return answer.Task;
    }

    /// <summary>Sends a request and waits; null when there was no answer in time.</summary>
    internal GuardMessage.Done? Ask(GuardMessage.Request request, TimeSpan limit)
    {
        Task<GuardMessage.Done> answer = Ask(request);
        return answer.Wait(limit) ? answer.Result : null;
    }

    /// <summary>Whether the connection has ended.</summary>
    internal bool IsClosed => closed.IsSet;

    /// <summary>Waits for the end of the connection; false when it still stands after the time.</summary>
    internal bool WaitClosed(TimeSpan limit) => closed.Wait(limit);

    /// <summary>Kills a guard that does not answer.</summary>
    internal void Kill()
    {
        if (pidfd >= 0 && Pid != Environment.ProcessId) _ = Libc.PidfdSendSignal(pidfd, Libc.SigKill);
    }

    public void Dispose()
    {
        lock (gate)
        {
            // The reader closes the descriptors: nobody else may be given their numbers while it waits for them.
            if (open) Libc.Shutdown(fd);
        }
    }

    /// <summary>Only a launch can be: the environment of PostgreSQL is the agent's own.</summary>
    internal static string TooLong(int bytes) =>
        $"the request to the guard is too long ({bytes} bytes, at most {GuardMessage.MaximumBytes}): the agent's "
            + "environment is too large; unset variables that PostgreSQL does not need";

    private bool Send(byte[] bytes)
    {
        lock (gate) return open && Libc.Send(fd, bytes) == 0;
    }

    private void Read()
    {
        byte[] buffer = new byte[16 * 1024];
        Libc.PollFd poll = new() { Fd = fd, Events = Libc.PollIn };
        while (true)
        {
            poll.Revents = 0;
            if (Libc.Poll(&poll, 1, -1) < 0 && Libc.LastError != Libc.EINTR) break;
            int length = Libc.Receive(fd, buffer);
            if (length == -Libc.EAGAIN) continue;
            if (length <= 0) break;
            switch (GuardCodec.Decode(buffer.AsSpan(0, length)))
            {
                case GuardMessage.Welcome answer:
                    welcome.TrySetResult(answer);
                    break;
                case GuardMessage.Done done:
                    if (pending.TryRemove(done.Id, out TaskCompletionSource<GuardMessage.Done>? asked)) asked.TrySetResult(done);
                    break;
                case GuardMessage.Fenced { Report: var report }:
                    fenced(report);
                    break;
                case GuardMessage.Said { Text: var text }:
                    said(text);
                    break;
            }
        }
        lock (gate)
        {
            open = false;
            Libc.Close(fd);
            if (pidfd >= 0) Libc.Close(pidfd);
        }
        closed.Set();
        // The socket of a guard that is just ending still takes connections: nobody waits for a word that cannot come any more.
        welcome.TrySetResult(null);
        foreach (long id in pending.Keys) Fail(id, "the connection to the guard was lost");
    }

    private void Fail(long id, string reason)
    {
        if (pending.TryRemove(id, out TaskCompletionSource<GuardMessage.Done>? asked)) asked.TrySetResult(new(id, reason, 0));
    }
}
