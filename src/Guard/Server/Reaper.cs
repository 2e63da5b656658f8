using Patroni.Raft.Linux;

namespace Patroni.Raft.Guard.Server;

/// <summary>Reaps every child of the guard: the postmaster, and its orphans, which become the guard's.</summary>
internal sealed class Reaper
{
    private readonly AutoResetEvent begun = new(false);

    /// <summary>Starts the thread, which passes each process ID and exit status to <paramref name="reaped"/>.</summary>
    internal Reaper(Action<int, ProcessExit> reaped) => new Thread(() => Run(reaped), 128 * 1024) { IsBackground = true, Name = "reaper" }.Start();

    /// <summary>There is a child.</summary>
    internal void Begin() => begun.Set();

    private void Run(Action<int, ProcessExit> reaped)
    {
        while (true)
        {
            begun.WaitOne();
            // Blocks while there are children; those of a postmaster that was taken over are init's.
            while (Libc.ReapAny(out ProcessExit exit) is not 0 and var pid)
            {
                try
                {
                    reaped(pid, exit);
                }
                catch (OutOfMemoryException)
                {
                    // The guard must survive without memory. The agent then checks the archive instead.
                }
            }
        }
    }
}
