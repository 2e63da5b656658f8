using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Guard.Server;

/// <summary>The guard's end of one connection; any thread may send.</summary>
internal sealed class GuardConnection(int fd) : IDisposable
{
    private readonly Lock gate = new();
    private int fd = fd;

    /// <summary>The descriptor, for the thread that polls and closes; -1 afterwards.</summary>
    internal int Fd => fd;

    /// <summary>The version spoken with the agent.</summary>
    internal byte Version { get; set; }

    /// <summary>Tells people something, by the agent's log; an agent of an older version has no place for it.</summary>
    internal void Say(string text)
    {
        if (Version >= 2) Send(new GuardMessage.Said(text));
    }

    /// <summary>Sends without waiting. An agent that does not read (it is stopped) loses messages, never holds the guard up.</summary>
    internal void Send(GuardMessage message)
    {
        byte[] bytes = GuardCodec.Encode(message);
        lock (gate)
            if (fd >= 0) _ = Libc.Send(fd, bytes);
    }

    public void Dispose()
    {
        lock (gate)
        {
            if (fd >= 0) Libc.Close(fd);
            fd = -1;
        }
    }
}
