using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Runtime.InteropServices;

namespace Patroni.Raft.ChaosTests.Network;

/// <summary>
/// Looks all the time at which nodes the addresses are that follow the primary. A socket that was opened in a node's namespace asks the kernel about that one,
/// so that a look at all nodes takes microseconds and no process. That two have an address is told only when a second look at the first finds it still there:
/// then both had it at one instant.
/// </summary>
internal sealed class AddressWatch : IDisposable
{
    private const int NewNetwork = 0x40000000, Netlink = 16, Raw = 3, Done = 3, Error = 2, NewAddress = 20;
    private readonly byte[][] addresses;
    private readonly int[] sockets;
    private readonly byte[] buffer = new byte[64 * 1024];
    private readonly Stopwatch clock = Stopwatch.StartNew();
    private readonly List<string> doubles = [];
    private readonly List<(TimeSpan At, int Node)> holders = [];
    private readonly Lock gate = new();
    private readonly Thread thread;
    private volatile bool disposed;
    private uint number;

    /// <summary>Begins to look.</summary>
    /// <param name="namespaces">The files of the nodes' network namespaces, in the order of their numbers.</param>
    /// <param name="addresses">The addresses.</param>
    public AddressWatch(IReadOnlyList<string> namespaces, IEnumerable<string> addresses)
    {
        this.addresses = [.. addresses.Select(static address => IPAddress.Parse(address).GetAddressBytes())];
        sockets = [.. namespaces.Select(OpenInside)];
        thread = new(Run) { IsBackground = true, Name = "addresses" };
        thread.Start();
    }

    /// <summary>Each time that two nodes had an address at once.</summary>
    public IReadOnlyList<string> Doubles
    {
        get
        {
            lock (gate) return [.. doubles];
        }
    }

    /// <summary>How often a look found another holder than before, and the longest time without any between two.</summary>
    public string Summary
    {
        get
        {
            lock (gate)
            {
                TimeSpan longest = TimeSpan.Zero, shortest = TimeSpan.MaxValue;
                int moves = 0, last = 0;
                for (int i = 1; i < holders.Count; i++)
                {
                    if (holders[i - 1].Node != 0) last = holders[i - 1].Node;
                    if (holders[i].Node == 0 || last == 0) continue;
                    TimeSpan without = holders[i - 1].Node == 0 ? holders[i].At - holders[i - 1].At : TimeSpan.Zero;
                    if (without > longest) longest = without;
                    if (holders[i].Node == last) continue;
                    moves++;
                    if (without < shortest) shortest = without;
                }
                return string.Create(CultureInfo.InvariantCulture,
                    $"the addresses moved {moves} times, between two nodes they were nowhere for {(moves == 0 ? 0 : shortest.TotalMilliseconds):F0} ms at "
                        + $"least; longest time without {longest.TotalSeconds:F1} s; on two nodes at once {doubles.Count} times");
            }
        }
    }

    /// <summary>The number of the node that has all addresses now; null when none has.</summary>
    public int? Holder
    {
        get
        {
            lock (gate) return holders is [.., { Node: > 0 and var node }] ? node : null;
        }
    }

    public void Dispose()
    {
        if (disposed) return;
        disposed = true;
        thread.Join();
        foreach (int socket in sockets) _ = close(socket);
    }

    private void Run()
    {
        while (!disposed)
        {
            ulong[] first = [.. sockets.Select(Look)];
            for (int address = 0; address < addresses.Length; address++)
            {
                ulong bit = 1UL << address;
                if (first.Count(found => (found & bit) != 0) < 2) continue;
                ulong[] again = [.. sockets.Select(Look)];
                int[] both = [.. Enumerable.Range(0, sockets.Length).Where(node => (first[node] & again[node] & bit) != 0)];
                if (both.Length > 1)
                    lock (gate) doubles.Add(
                        string.Create(CultureInfo.InvariantCulture,
                            $"after {clock.Elapsed.TotalSeconds:F3} s {new IPAddress(addresses[address])} was on "
                                + $"{string.Join(" and ", both.Select(static node => $"node{node + 1}"))}"));
            }
            Note(Array.IndexOf(first, (1UL << addresses.Length) - 1) + 1);
            Thread.Sleep(1);
        }
    }

    private void Note(int node)
    {
        lock (gate)
            if (holders.Count == 0 || holders[^1].Node != node) holders.Add((clock.Elapsed, node));
    }

    /// <summary>Which of the addresses a node has, a bit each.</summary>
    private ulong Look(int socket)
    {
        ulong found = 0;
        byte[] request = new byte[24];
        BitConverter.TryWriteBytes(request, 24);
        BitConverter.TryWriteBytes(request.AsSpan(4), (ushort)22);
        BitConverter.TryWriteBytes(request.AsSpan(6), (ushort)0x301);
        BitConverter.TryWriteBytes(request.AsSpan(8), ++number);
        if (send(socket, request, request.Length, 0) < 0)
            throw new InvalidOperationException($"the kernel was not asked for addresses: {Marshal.GetLastPInvokeErrorMessage()}");
        while (true)
        {
            int length = (int)recv(socket, buffer, buffer.Length, 0);
            if (length <= 0) throw new InvalidOperationException($"the kernel did not tell the addresses: {Marshal.GetLastPInvokeErrorMessage()}");
            for (int at = 0; at < length; at += (BitConverter.ToInt32(buffer, at) + 3) & ~3)
            {
                ushort kind = BitConverter.ToUInt16(buffer, at + 4);
                if (kind is Done or Error) return found;
                if (kind != NewAddress) continue;
                ReadOnlySpan<byte> message = buffer.AsSpan(at, BitConverter.ToInt32(buffer, at));
                for (int address = 0; address < addresses.Length; address++)
                    if (message.IndexOf(addresses[address]) >= 0) found |= 1UL << address;
            }
        }
    }

    /// <summary>A socket belongs to the namespace in which it was opened, wherever it is used.</summary>
    private static int OpenInside(string file)
    {
        int socket = -1;
        string problem = "";
        var visitor = new Thread(() =>
        {
            using Microsoft.Win32.SafeHandles.SafeFileHandle opened = File.OpenHandle(file);
            if (setns((int)opened.DangerousGetHandle(), NewNetwork) != 0) problem = Marshal.GetLastPInvokeErrorMessage();
            else socket = AddressWatch.socket(Netlink, Raw, 0);
        });
        visitor.Start();
        visitor.Join();
        return socket >= 0 ? socket : throw new InvalidOperationException($"{file} cannot be entered: {problem}");
    }

#pragma warning disable IDE1006, SYSLIB1054 // The names of the manual; no unsafe code in the tests.
    [DllImport("libc", SetLastError = true)]
    private static extern int setns(int fd, int kind);
    [DllImport("libc", SetLastError = true)]
    private static extern int socket(int domain, int type, int protocol);
    [DllImport("libc", SetLastError = true)]
    private static extern nint send(int fd, byte[] message, nint length, int flags);
    [DllImport("libc", SetLastError = true)]
    private static extern nint recv(int fd, byte[] message, nint length, int flags);
    [DllImport("libc", SetLastError = true)]
    private static extern int close(int fd);
#pragma warning restore IDE1006, SYSLIB1054
}
