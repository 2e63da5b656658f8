using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Addresses;

/// <summary>
/// Tells the guard what becomes of the addresses that follow the primary, and looks whether it is so. Beside the HA loop: the kernel may take its time over a
/// host's network. Not for several threads at once, except for what it tells.
/// </summary>
/// <param name="configured">The addresses in force.</param>
/// <param name="guard">The guard, which holds them.</param>
/// <param name="jobs">Runs the work.</param>
/// <param name="changed">Called when something is known that was not.</param>
/// <param name="logger">Log.</param>
internal sealed partial class AddressKeeper(
    Func<AddressList> configured, GuardKeeper guard, BackgroundJobs jobs, Action changed, ILogger<AddressKeeper> logger)
{
    private const long LookMs = 1_000;
    private volatile Finding found = new(null, null, AddressSight.Nothing, "", 0);
    private Order? wanted;
    private long wantedSinceMs, freeAtMs;
    private int isWorking;
    private Order? working;
    private volatile bool isAskedAgain;
    private volatile string carrierProblem = "";

    /// <summary>What the guard is to do.</summary>
    /// <param name="Under">The leadership under which the addresses are held; null to let them go.</param>
    /// <param name="List">The addresses.</param>
    private sealed record Order(Epoch? Under, AddressList List);

    /// <summary>What came of the last order.</summary>
    private sealed record Finding(Order? Of, int? Guard, AddressSight Sight, string Problem, long AtMs);

    /// <summary>The addresses that are up here.</summary>
    public ImmutableArray<VirtualAddress> Here => found.Sight.Here;

    /// <summary>What is wrong with them; empty when nothing is.</summary>
    public string Problem => found.Problem;

    /// <summary>Why clients could not reach the addresses on this node, whether or not it holds them; empty if they could.</summary>
    public string CarrierProblem => configured().Addresses.IsEmpty ? "" : carrierProblem;

    /// <summary>What the API tells; null when no addresses follow the primary.</summary>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public VipView? View(long nowMs)
    {
        AddressList list = configured();
        return list.Addresses.IsEmpty ? null : new([.. list.Addresses.Select(Text)], [.. Here.Select(Text)], Math.Max(0, freeAtMs - nowMs), Problem);
    }

    private static string Text(VirtualAddress address) => address.Address.ToString();

    /// <summary>Once a turn of the HA loop.</summary>
    /// <param name="order">What the core says.</param>
    /// <param name="nowMs">CLOCK_BOOTTIME milliseconds.</param>
    public void Turn(AddressOrder order, long nowMs)
    {
        freeAtMs = order.FreeAtMs;
        AddressList list = configured();
        // A guard that was there before this agent may hold what no longer stands in the configuration.
        bool isUntold = guard.IsInherited && found.Guard != guard.Pid;
        if (list.Addresses.IsEmpty && wanted is null or { List.Addresses.IsEmpty: true } && found.Sight.Here.IsEmpty && !isUntold) return;
        Order next = list.Addresses.IsEmpty ? new(null, list) : order.Duty switch
        {
            AddressDuty.Hold => new(order.Epoch, list),
            AddressDuty.LetGo => new(null, list),
            _ => new(wanted?.Under, list),
        };
        // A guard that nothing was said to goes on with what a former agent said.
        if (order.Duty == AddressDuty.Keep && wanted is null && !list.Addresses.IsEmpty) return;
        if (next != wanted) (wanted, wantedSinceMs) = (next, nowMs);
        Finding last = found;
        if (last.Of == wanted && last.Guard == guard.Pid && nowMs - last.AtMs < LookMs) return;
        if (Interlocked.Exchange(ref isWorking, 1) != 0)
        {
            if (next != working) isAskedAgain = true;
            return;
        }
        working = next;
        _ = jobs.Run("the update of the virtual IP", () => WorkAsync(next));
    }

    /// <summary>
    /// Whether none of them is up here by our doing, so that another node may take them. One that cannot be taken away goes by itself when nobody has
    /// prolonged it for a whole ttl.
    /// </summary>
    public bool AreGone(long nowMs, long ttlMs)
    {
        Finding last = found;
        if (wanted is not { List.Addresses.IsEmpty: false } order) return last.Sight.Ours.IsEmpty;
        return order.Under is null && ((last.Of == order && last.Sight.Ours.IsEmpty) || nowMs - wantedSinceMs > ttlMs);
    }

    private async Task WorkAsync(Order order)
    {
        (Finding before, string carrierBefore) = (found, carrierProblem);
        try
        {
            carrierProblem = !order.List.Addresses.IsEmpty && HostNetwork.LacksCarrier(order.List.Interface)
                ? $"interface {order.List.Interface} has no carrier, so clients cannot reach the virtual IP on this node; check the cable and the switch port"
                : "";
            int? pid = guard.Pid;
            (bool isTold, string problem) = before.Of == order && before.Guard == pid && before.Problem.Length == 0 && IsSo(order, before.Sight)
                ? (true, "")
                : await guard.SetAddressesAsync(order.Under, order.List);
            AddressSight sight = HostNetwork.Look(order.List) ?? before.Sight;
            // A guard that died has left them.
            if (isTold && order.Under is null && !sight.Ours.IsEmpty) sight = HostNetwork.Clear(order.List) ?? sight;
            found = new(isTold ? order : null, pid, sight, order.Under is null && sight.Here.IsEmpty ? "" : problem, BootClock.NowMs);
        }
        catch (Exception error)
        {
            // Whatever was missing, memory or descriptors: it is asked for again.
            found = before with { Of = null, Problem = ErrorText.Of(error), AtMs = BootClock.NowMs };
        }
        finally
        {
            Volatile.Write(ref isWorking, 0);
        }
        Tell(before, found);
        if (carrierProblem != carrierBefore && carrierProblem.Length > 0) LogProblem(carrierProblem);
        bool hasMore = isAskedAgain || carrierProblem != carrierBefore;
        isAskedAgain = false;
        if (hasMore || before.Of != found.Of || !before.Sight.Here.SequenceEqual(found.Sight.Here) || before.Problem != found.Problem) changed();
        if (found.Of == order && IsSo(order, found.Sight)) return;
        await Task.Delay(TimeSpan.FromMilliseconds(LookMs));
        changed();
    }

    private static bool IsSo(Order order, AddressSight sight) => order.Under is null ? sight.Ours.IsEmpty : sight.Here.Length == order.List.Addresses.Length;

    private void Tell(Finding before, Finding now)
    {
        foreach (VirtualAddress address in now.Sight.Here.Except(before.Sight.Here)) LogHere(address);
        foreach (VirtualAddress address in before.Sight.Here.Except(now.Sight.Here)) LogGone(address);
        if (now.Problem != before.Problem && now.Problem.Length > 0) LogProblem(now.Problem);
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Added virtual IP {Address} to this node")]
    private partial void LogHere(VirtualAddress address);

    [LoggerMessage(Level = LogLevel.Information, Message = "Removed virtual IP {Address} from this node")]
    private partial void LogGone(VirtualAddress address);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot manage the virtual IP: {Problem}")]
    private partial void LogProblem(string problem);
}
