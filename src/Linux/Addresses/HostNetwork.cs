using System.Collections.Immutable;
using System.Globalization;
using System.Net.NetworkInformation;

namespace Patroni.Raft.Linux.Addresses;

/// <summary>What of the addresses that follow the primary was found at this host.</summary>
/// <param name="Here">Those that are up.</param>
/// <param name="Ours">Those of them that a guard has set; any other was set by people, and stays.</param>
public sealed record AddressSight(ImmutableArray<VirtualAddress> Here, ImmutableArray<VirtualAddress> Ours)
{
    /// <summary>None is up.</summary>
    public static AddressSight Nothing { get; } = new([], []);
}

/// <summary>
/// What this host has, and lets this process do, for addresses that follow the primary. Every call may wait for others who change the host's network.
/// </summary>
public static class HostNetwork
{
    private const int NetAdmin = 12, NetRaw = 13;

    /// <summary>The rights that the guard needs: to change addresses, and to tell the neighbours.</summary>
    internal static ReadOnlySpan<int> Rights => [NetAdmin, NetRaw];

    private static int[] given = [];

    /// <summary>Whether this process has them.</summary>
    public static bool HasRights => HaveRights("self");

    /// <summary>Whether a process has them; true as well when that cannot be read.</summary>
    internal static bool HasRightsOf(int process) => HaveRights(process.ToString(CultureInfo.InvariantCulture));

    /// <summary>What everything gets that this process starts; empty while they are the guard's alone.</summary>
    internal static int[] PassedOn { get; private set; } = [];

    private static bool HaveRights(string process)
    {
        try
        {
            string? line = File.ReadLines($"/proc/{process}/status").FirstOrDefault(static line => line.StartsWith("CapEff:", StringComparison.Ordinal));
            const ulong needed = (1UL << NetAdmin) | (1UL << NetRaw);
            return ulong.TryParse(line?["CapEff:".Length..].Trim(), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong effective)
                && (effective & needed) == needed;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return true;
        }
    }

    /// <summary>
    /// From now on nothing that this thread starts, or threads that it makes, gets the rights to change addresses that were given to this process, but for the
    /// guard. First thing in a process, before it has other threads.
    /// </summary>
    public static void KeepRights()
    {
        given = [.. Rights.ToArray().Where(Libc.IsPassedOn)];
        Libc.KeepRights(Rights);
    }

    /// <summary>No address follows the primary here: whoever gave this process such rights meant them for scripts.</summary>
    public static void PassRightsOn() => PassedOn = given;

    /// <summary>Why the interface cannot be used; null when it can.</summary>
    public static string? WhyNoInterface(string name)
    {
        using var host = new HostAddresses();
        return host.Find(name) is not null ? null
            : $"there is no interface '{name}' on this host; available interfaces: "
                + $"{string.Join(", ", NetworkInterface.GetAllNetworkInterfaces().Select(static one => one.Name).Order(StringComparer.Ordinal))}";
    }

    /// <summary>Which of the addresses are up here; null when the kernel does not say.</summary>
    public static AddressSight? Look(AddressList list)
    {
        using var host = new HostAddresses();
        return host.All() is { } known ? SightOf(list, known) : null;
    }

    /// <summary>Takes away what a guard has left that is no longer there. What people have set stays.</summary>
    /// <returns>What is left; null when the kernel does not say.</returns>
    public static AddressSight? Clear(AddressList list)
    {
        using var host = new HostAddresses();
        foreach (KnownAddress one in host.All() ?? [])
            if (one.IsOurs && list.Addresses.Any(address => address.Address.Equals(one.Address.Address))) _ = host.Remove(one);
        return host.All() is { } left ? SightOf(list, left) : null;
    }

    internal static AddressSight SightOf(AddressList list, IReadOnlyList<KnownAddress> known)
    {
        bool IsUp(VirtualAddress address, bool ours) => known.Any(one => one.Address.Address.Equals(address.Address) && (one.IsOurs || !ours));
        return new([.. list.Addresses.Where(address => IsUp(address, false))], [.. list.Addresses.Where(address => IsUp(address, true))]);
    }

    /// <summary>Whether an interface is down or has no carrier. False if the kernel does not answer.</summary>
    public static bool LacksCarrier(string name)
    {
        using var host = new HostAddresses();
        return host.Find(name) is { HasCarrier: false };
    }
}
