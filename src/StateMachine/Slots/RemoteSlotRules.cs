using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.StateMachine.Slots;

/// <summary>
/// Lets the physical slot between two clusters follow their roles. A promotion stores <c>primary_slot_name</c> in
/// <see cref="RemotePrimary.SlotParameter"/>. The next demotion takes the name from there, and the other cluster reads there which slot is unused.
/// </summary>
internal static class RemoteSlotRules
{
    private const long LookMs = 10_000, MissingLookMs = 2_000;

    /// <summary>Whether the remote cluster lacks a slot that was only remembered. The standby leader streams without the slot until it appears.</summary>
    internal static bool IsMissing(NodeView view) => UsesRemembered(view.State.Settings) && Latest(view) is { HasSlot: false };

    /// <summary>Whether the slot's consumer is now the upstream of this standby leader, and so has all WAL that is here.</summary>
    internal static bool IsOfUpstream(NodeView view, string slot) =>
        view.Server is StandbyServer { IsStreaming: true } && Latest(view) is { IsWritable: true } seen && seen.Remembered == slot;

    /// <summary>Whether the standby leader needs a new <see cref="RemoteSlots"/>.</summary>
    internal static bool NeedsLook(NodeView view) =>
        view is { State: { IsStandbyCluster: true, Settings.Remote.Host.Length: > 0 }, Server: StandbyServer standby } && view.State.Leader == view.Self
        && !(view.NowMs - view.Observed.Remote.SlotsAskedMs < (standby.IsStreaming ? LookMs : MissingLookMs))
        && (UsesRemembered(view.State.Settings) || view.State.Settings.PermanentSlots.Any(slot => IsUnused(view, slot)));

    private static bool IsUnused(NodeView view, PermanentSlot slot) =>
        SlotPlan.IsOfCluster(slot, view.State.Settings)
        && view.Observed.Slots.All.Any(one => one is { IsPhysical: true, Active: false } && one.Name == slot.Name);

    private static bool UsesRemembered(DynamicConfiguration settings) => settings.RememberedSlot is { } name && settings.Remote?.SlotName == name;

    private static RemoteSlots? Latest(NodeView view) =>
        view.State is { IsStandbyCluster: true, Lease: { } lease } && lease.Holder == view.Self
        && view.Observed.Remote.Slots is { } seen && seen.Epoch == lease.Epoch ? seen : null;
}
