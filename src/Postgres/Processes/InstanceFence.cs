using System.Diagnostics;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// The blows of a fence. All that they need is held from the start: memory for the numbers, and a <see cref="ProcessTable"/>. Whatever cannot be looked at is
/// told, and hit by a later blow. Three things find a process: it is a child of the postmaster, an orphan that went to the guard, or it works in the data
/// directory and is not an operator's program (<see cref="ProcessKinds"/>).
/// <para>A process that may have children is stopped first, and killed only when they are known: an orphan that left the directory would be found by
/// nobody.</para>
/// </summary>
internal sealed class InstanceFence : IDisposable
{
    private const int Capacity = 4096;
    private static readonly TimeSpan StopWait = TimeSpan.FromMilliseconds(20);
    private readonly PidSet victims = new(Capacity), others = new(Capacity), spared = new(Capacity), killed = new(Capacity);
    private readonly DataHome home;
    private readonly Action killAll;
    private bool hidden;

    /// <summary>Takes what it needs.</summary>
    internal InstanceFence(DataHome home, ProcessTable table)
    {
        this.home = home;
        killAll = KillAll;
        Table = table;
        _ = table.Rewind();
    }

    /// <summary>How it looks at processes.</summary>
    internal ProcessTable Table { get; }
    /// <summary>Processes killed since <see cref="Begin"/>.</summary>
    internal int Killed { get; private set; }
    /// <summary>When the last of them was signalled, by <see cref="Stopwatch"/>; from then on none of them runs another instruction of its own.</summary>
    internal long Signalled { get; private set; }

    /// <summary>Begins to count.</summary>
    internal void Begin()
    {
        killed.Clear();
        Killed = 0;
        Signalled = Stopwatch.GetTimestamp();
    }

    /// <summary>One blow.</summary>
    /// <param name="postmaster">The postmaster, where it is known; else it is found by where it works.</param>
    /// <param name="orphansOf">The process to which orphans of the instance go and which has no other children; 0 for none.</param>
    /// <returns>Whether nothing was there to be killed, and nothing could not be looked at.</returns>
    internal bool Strike(Postmaster? postmaster, int orphansOf)
    {
        hidden = false;
        bool found = false;
        bool alive = postmaster is not null && postmaster.Watch.Signal(Libc.SigStop) == 0 && !IsDead(postmaster.Pid);
        int head = alive ? postmaster!.Pid : 0;
        if (alive)
        {
            // All of it is silenced before the machine is searched for strays: how many other processes there are must not matter.
            found = true;
            // Among thousands of busy backends, the postmaster waits seconds for the processor time to stop. With the
            // signal pending, it can only finish its current system call, which may be a fork. SIGKILL aborts that fork.
            // A child that was born just before is still in the data directory, where the search below finds it.
            if (!KillChildren(head) || (IsStopped(head) && !KillChildren(head))) hidden = true;
            else if (postmaster!.Watch.Signal(Libc.SigKill) == 0 && killed.Add(head)) Killed++;
        }
        if (orphansOf != 0) found |= KillOrphans(orphansOf, head);
        found |= KillInside(head);
        SpareDescriptors.Refill();
        return !found && !hidden;
    }

    public void Dispose()
    {
        Table.Dispose();
        victims.Dispose();
        others.Dispose();
        spared.Dispose();
        killed.Dispose();
    }

    /// <summary>
    /// The quickest way to silence all backends on a busy machine: a handful of system calls instead of a look at every process. The stopped postmaster can
    /// neither start children nor reap them, so that their numbers stay theirs. For the same reason the dead ones stay among its children: with more of them
    /// than fit, no later blow would see the others, and so each must be reached by this one.
    /// </summary>
    private bool KillChildren(int postmaster)
    {
        victims.Clear();
        victims.WhenFull = killAll;
        int error = Table.Family(postmaster, victims);
        victims.WhenFull = null;
        if (error != 0) return false;
        KillAll();
        return true;
    }

    private void KillAll()
    {
        for (int i = 0; i < victims.Count; i++) KillNumber(victims[i]);
    }

    private bool KillOrphans(int parent, int head)
    {
        if (parent == Environment.ProcessId && !Libc.HasChildren()) return false;
        victims.Clear();
        int error = Table.Family(parent, victims);
        if (error != 0 || victims.IsFull) hidden |= !ProcessTable.IsGone(error);
        bool found = false;
        for (int i = 0; i < victims.Count; i++)
        {
            if (victims[i] == head || IsDead(victims[i]) || IsArchiveCall(victims[i])) continue;
            found = true;
            KillNumber(victims[i]);
        }
        return found;
    }

    /// <summary>First all are found, then all are signalled: dying processes would take the processor from the search.</summary>
    private bool KillInside(int head)
    {
        victims.Clear();
        others.Clear();
        spared.Clear();
        // What the path leads to is not asked here: its disk may hang, and what is known suffices until a scan says otherwise.
        if (!home.IsKnown && home.Look() != 0) hidden = true;
        int pid = Table.Rewind();
        if (pid != 0) hidden = true;
        else
        {
            while ((pid = Table.Next()) > 0)
                if (pid != head && pid != Environment.ProcessId && WorksHere(pid)) (ProcessKinds.HasServerName(Table, pid) ? victims : others).Add(pid);
            if (pid < 0) hidden = true;
        }
        // Examining another program can wait for a disk, and must not delay the kill of a backend. While servers are left, a later blow does it.
        if (victims.Count == 0)
            for (int i = 0; i < others.Count; i++) AddIfOfInstance(others[i]);
        int examined = victims.Count;
        // Without a known postmaster any of them may be one. Their children are added behind them.
        if (head == 0)
            for (int i = 0; i < victims.Count; i++)
                if (!IsChildOfVictim(victims[i]) && !KnowsChildren(victims[i])) spared.Add(victims[i]);
        // Children first: an orphan that left the directory would not be known again for what it is.
        for (int i = victims.Count - 1; i >= 0; i--)
            if (!spared.Contains(victims[i]) && !(i >= examined && IsArchiveCall(victims[i]))) Kill(victims[i]);
        hidden |= victims.IsFull || others.IsFull || spared.Count > 0;
        return victims.Count > 0;
    }

    /// <summary>Reads no memory, so it delays no kill. An archiver under another name is still found in the data directory.</summary>
    private bool IsArchiveCall(int pid) => ArchiveMark.IsAnyOn(pid) && !ProcessKinds.HasServerName(Table, pid);

    private void AddIfOfInstance(int pid)
    {
        ProcessKind kind = ProcessKinds.Of(Table, pid);
        if (kind == ProcessKind.Unknown) hidden = true;
        else if (kind != ProcessKind.Unrelated) victims.Add(pid);
    }

    private bool WorksHere(int pid)
    {
        int error = Table.Whereabouts(pid, out FileIdentity directory);
        if (error == 0) return home.Is(directory) || home.Writers.IsOn(pid);
        if (!ProcessTable.IsGone(error) && !ProcessTable.IsForeign(error)) hidden = true;
        return false;
    }

    private bool IsChildOfVictim(int pid)
    {
        Span<byte> stat = stackalloc byte[ProcessTable.StatSize];
        int length = Table.Stat(pid, stat);
        return length > 0 && victims.Contains(ProcessTable.ParentIn(stat[..length]));
    }

    private bool KnowsChildren(int pid)
    {
        if (Libc.Kill(pid, Libc.SigStop) != 0) return true;
        return IsStopped(pid) && Table.Family(pid, victims) is var error && (error == 0 || ProcessTable.IsGone(error));
    }

    /// <summary>Whether it is stopped, so that it starts no more children; a process that hangs in the kernel stops when it leaves it.</summary>
    private bool IsStopped(int pid)
    {
        long begin = Stopwatch.GetTimestamp();
        Span<byte> stat = stackalloc byte[ProcessTable.StatSize];
        while (true)
        {
            int length = Table.Stat(pid, stat);
            if (length <= 0) return ProcessTable.IsGone(-length);
            if (ProcessTable.StateIn(stat[..length]) is 'T' or 't' or 'Z' or 'X') return true;
            if (Stopwatch.GetElapsedTime(begin) >= StopWait) return false;
            Thread.Yield();
        }
    }

    private bool IsDead(int pid)
    {
        Span<byte> stat = stackalloc byte[ProcessTable.StatSize];
        int length = Table.Stat(pid, stat);
        return length <= 0 ? ProcessTable.IsGone(-length) : ProcessTable.StateIn(stat[..length]) is 'Z' or 'X';
    }

    private void Kill(int pid)
    {
        int process = SpareDescriptors.OpenProcess(pid);
        if (process < 0)
        {
            // No descriptor, not even a spare one: the number was looked at a moment ago, and is not given to another before all others were used.
            if (Libc.LastError != Libc.ESRCH) KillNumber(pid);
            return;
        }
        // Looked at again behind the descriptor: the number may have been reused in between.
        if (WorksHere(pid) || IsChildOfVictim(pid))
            if (Libc.PidfdSendSignal(process, Libc.SigKill) == 0) Count(pid);
        Libc.Close(process);
    }

    private void KillNumber(int pid)
    {
        if (Libc.Kill(pid, Libc.SigKill) == 0) Count(pid);
    }

    private void Count(int pid)
    {
        if (!killed.Add(pid)) return;
        Killed++;
        Signalled = Stopwatch.GetTimestamp();
    }
}
