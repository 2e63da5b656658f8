using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.StateMachine.Lease;

namespace Patroni.Raft.Guard.Server;

/// <summary>
/// Keeps the addresses that follow the primary where the guard's state says, on a thread of its own: the kernel may let it wait for others who change the
/// host's network, and neither agent nor fence may wait with it. Each address has a lifetime that ends before the lease, and a renewal of the lease prolongs
/// it: who kills the guard leaves an address that goes by itself.
/// </summary>
internal sealed unsafe class GuardAddresses : IDisposable
{
    private const int CheckMs = 2_000, RetryMs = 100, AnnounceAgainMs = 1_000, AnnounceEveryMs = 30_000, Announcements = 3, EarlyMs = 50;
    private readonly Func<GuardState> state;
    private readonly Action prolong;
    private readonly Action<string> say;
    private readonly HostAddresses host = new();
    private readonly int timer = Libc.BootTimer(), wake = Libc.EventFd(0, Libc.OCloexec);
    private readonly object turns = new();
    private readonly Dictionary<VirtualAddress, Held> here = [];
    private volatile AddressList wanted = AddressList.None;
    private volatile string problem = "";
    private volatile bool disposed;
    private volatile Thread? thread;
    private long asked, done;

    /// <summary>Prepares; the thread begins with the first addresses.</summary>
    /// <param name="state">What the guard knows.</param>
    /// <param name="prolong">Looks for a renewal whose message was lost.</param>
    /// <param name="say">Tells people something.</param>
    internal GuardAddresses(Func<GuardState> state, Action prolong, Action<string> say)
    {
        this.state = state;
        this.prolong = prolong;
        this.say = say;
    }

    /// <summary>An address that is up here by this guard.</summary>
    /// <param name="SetUntilMs">When the kernel takes it away unless it is told otherwise.</param>
    /// <param name="Told">How often the neighbours were told.</param>
    /// <param name="TellMs">When they are told again.</param>
    private sealed record Held(long SetUntilMs, int Told, long TellMs)
    {
        /// <summary>The kernel tells nobody that it takes an address away: while there is a guard, it is first.</summary>
        internal long UntilMs => SetUntilMs - EarlyMs;
    }

    /// <summary>Takes the agent's word for which addresses there are.</summary>
    internal void Take(AddressList list)
    {
        // Alone in its subnet: the kernel takes an IPv4 address for the subnet's first when the host's own is not there yet, and would remove that with it.
        wanted = list with { Addresses = [.. list.Addresses.Select(static address => address.IsV6 ? address : address with { PrefixLength = 32 })] };
        if (thread is not null || list.Addresses.IsEmpty) return;
        try
        {
            Thread keeper = new(Run, 256 * 1024) { IsBackground = true, Name = "addresses" };
            keeper.Start();
            thread = keeper;
        }
        catch (Exception error)
        {
            // The agent asks again.
            TryComplain(error);
        }
    }

    /// <summary>Waits until what is up is what may be; why it is not, or null.</summary>
    internal string? WhyNotSo(TimeSpan limit) => !Settle(limit) ? "the kernel has not applied the virtual IP change yet" : problem.Length > 0 ? problem : null;

    /// <summary>What may be up has changed.</summary>
    internal void Wake()
    {
        ulong one = 1;
        if (thread is not null) _ = Libc.Write(wake, (byte*)&one, 8);
    }

    /// <summary>Waits until all was looked at by the state of this moment; false when that takes longer.</summary>
    internal bool Settle(TimeSpan limit)
    {
        if (thread is null) return true;
        long until = BootClock.NowMs + (long)limit.TotalMilliseconds;
        lock (turns)
        {
            long mine = ++asked;
            Wake();
            while (done < mine)
            {
                long left = until - BootClock.NowMs;
                if (left <= 0 || !Monitor.Wait(turns, (int)left) && done < mine) return false;
            }
            return true;
        }
    }

    /// <summary>Takes them all away and ends.</summary>
    public void Dispose()
    {
        disposed = true;
        Wake();
        thread?.Join(TimeSpan.FromSeconds(1));
    }

    private void Run()
    {
        _ = Libc.RaisePriority();
        while (true)
        {
            bool ends = disposed;
            long mine, nextMs;
            lock (turns) mine = asked;
            try
            {
                nextMs = Turn(ends);
            }
            catch (Exception error)
            {
                // Whatever was missing (memory, descriptors): an address that is up must go in time.
                TryComplain(error);
                nextMs = BootClock.NowMs + RetryMs;
            }
            lock (turns)
            {
                done = mine;
                Monitor.PulseAll(turns);
            }
            if (ends) return;
            Sleep(nextMs);
        }
    }

    /// <summary>Makes what is up what may be up; returns when to look again.</summary>
    private long Turn(bool ends)
    {
        AddressList list = wanted;
        long endMs = ends ? 0 : state().AddressesEndMs;
        if (!ends && here.Count > 0 && Math.Min(endMs, here.Values.Min(static held => held.UntilMs)) <= BootClock.NowMs)
        {
            prolong();
            endMs = state().AddressesEndMs;
        }
        if (host.All() is not { } known)
        {
            Complain("cannot read the IP addresses of this host from the kernel");
            return BootClock.NowMs + RetryMs;
        }
        string trouble = "";
        foreach (VirtualAddress former in here.Keys.Except(list.Addresses).ToArray()) Remove(former, known, ref trouble);
        long nextMs = long.MaxValue;
        bool isHeld = endMs > BootClock.NowMs;
        KnownInterface? link = isHeld && !list.Addresses.IsEmpty ? host.Find(list.Interface) : null;
        if (isHeld && link is null && !list.Addresses.IsEmpty) trouble = $"there is no interface {list.Interface}; check vip.interface";
        foreach (VirtualAddress address in list.Addresses)
        {
            if (link is null) Remove(address, known, ref trouble);
            else nextMs = Math.Min(nextMs, Hold(address, link, known, endMs, ref trouble));
        }
        Complain(trouble);
        if (trouble.Length > 0 && here.Count > 0 && !isHeld) return BootClock.NowMs + RetryMs;
        // Others remove addresses that they do not know, when the network is set up anew.
        return isHeld && !list.Addresses.IsEmpty ? Math.Min(Math.Min(nextMs, endMs), BootClock.NowMs + CheckMs) : long.MaxValue;
    }

    /// <summary>Keeps an address up; returns when there is something to do about it again.</summary>
    private long Hold(VirtualAddress address, KnownInterface link, IReadOnlyList<KnownAddress> known, long endMs, ref string trouble)
    {
        KnownAddress? found = null;
        foreach (KnownAddress one in known)
        {
            if (!one.Address.Address.Equals(address.Address)) continue;
            if (!one.IsOurs)
            {
                trouble = Foreign(address);
                return long.MaxValue;
            }
            if (one.Interface == link.Index && one.Address.PrefixLength == address.PrefixLength) found = one;
            else _ = host.Remove(one);
        }
        long now = BootClock.NowMs;
        // Of one that a former guard left it is known only that it is there.
        Held held = here.GetValueOrDefault(address) ?? new(found is null ? 0 : now, 0, 0);
        if (found is null) held = new(0, 0, 0);
        AddressTerm term = AddressTerm.Next(endMs, held.SetUntilMs, now);
        if (term.Seconds > 0)
        {
            int error = host.Hold(link.Index, address, term.Seconds);
            // The kernel counts from when it got to it, and the machine may have stood still: then it is told again.
            long doneMs = BootClock.NowMs;
            if (error == 0 && doneMs >= endMs) return endMs;
            bool isLate = doneMs - now > EarlyMs;
            if (error != 0)
            {
                trouble = $"cannot add virtual IP {address.Address} to {wanted.Interface}: {Why(error)}";
                return now + CheckMs;
            }
            if (held.SetUntilMs == 0) say($"Added virtual IP {address.Address} to interface {wanted.Interface}");
            held = held with { SetUntilMs = (isLate ? doneMs : now) + (term.Seconds * 1000L) };
            if (isLate) term = term with { NextMs = doneMs };
        }
        if (held.SetUntilMs == 0) return term.NextMs;
        if (now >= held.UntilMs)
        {
            Remove(address, known, ref trouble);
            return term.NextMs;
        }
        if (now >= held.TellMs)
        {
            int error = HostAddresses.Announce(link, address);
            if (error != 0) trouble = $"cannot announce virtual IP {address.Address} to the network: {Why(error)}";
            held = held with { Told = held.Told + 1, TellMs = now + (held.Told + 1 < Announcements ? AnnounceAgainMs : AnnounceEveryMs) };
        }
        here[address] = held;
        return Math.Min(Math.Min(term.NextMs, held.TellMs), held.UntilMs);
    }

    /// <summary>
    /// Takes an address away, whoever of our kind put it there. Those who are connected to it are told first; afterwards nothing could tell them.
    /// </summary>
    private void Remove(VirtualAddress address, IReadOnlyList<KnownAddress> known, ref string trouble)
    {
        foreach (KnownAddress one in known)
        {
            if (!one.Address.Address.Equals(address.Address)) continue;
            if (!one.IsOurs)
            {
                trouble = Foreign(address);
                continue;
            }
            host.EndConnections(address.Address);
            if (host.Remove(one) is not 0 and var error)
            {
                trouble = $"cannot remove virtual IP {address.Address}: {Why(error)}";
                return;
            }
            say($"Removed virtual IP {address.Address} from this node");
        }
        here.Remove(address);
    }

    private static string Foreign(VirtualAddress address) =>
        $"virtual IP {address.Address} was added to this host outside the agent, so two nodes may have it; remove the "
            + "address from the host's network configuration";

    private static string Why(int error) =>
        error is Libc.EPERM or Libc.EACCES ? "the agent needs CAP_NET_ADMIN and CAP_NET_RAW, and was started without them" : Libc.Describe(error);

    /// <summary>With an exception here the guard would end, and nobody would fence.</summary>
    private void TryComplain(Exception error)
    {
        try
        {
            Complain(ErrorText.Of(error));
        }
        catch (Exception)
        {
            // Nobody can be told; the next turn matters more.
        }
    }

    private void Complain(string trouble)
    {
        if (trouble == problem) return;
        problem = trouble;
        if (trouble.Length > 0) say(trouble);
    }

    private void Sleep(long untilMs)
    {
        Libc.SetTimer(timer, untilMs == long.MaxValue ? 0 : Math.Max(untilMs, 1));
        Libc.PollFd* fds = stackalloc Libc.PollFd[2];
        fds[0] = new() { Fd = timer, Events = Libc.PollIn };
        fds[1] = new() { Fd = wake, Events = Libc.PollIn };
        if (Libc.Poll(fds, 2, -1) <= 0) return;
        ulong count;
        if (fds[0].Revents != 0) _ = Libc.Read(timer, (byte*)&count, 8);
        if (fds[1].Revents != 0) _ = Libc.Read(wake, (byte*)&count, 8);
    }
}
