using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    /// <summary>Former slots remembered. Who is away for longer than it takes to retire so many drops them by <c>patroni-raft slots --drop</c>.</summary>
    public const int FormerSlotCapacity = 100;

    private const long SlotNewsMs = 3_600_000;

    private static Outcome ReleaseMemberSlot(ApplyContext context, ReleaseMemberSlot c)
    {
        (Transition<MemberPresence, MemberTrigger>? move, Refusal? refusal) = context.MoveMember(c.Node, MemberTrigger.ReleaseSlot);
        if (move is null) return context.Reject(refusal!);
        Member member = context.State.Members[c.Node];
        if (member.IsSlotReleased) return context.Accept();
        context.State = context.State with { Members = context.State.Members.SetItem(c.Node, member with { IsSlotReleased = true }) };
        context.Record(move.Rule, new MemberSlotReleased(c.Node, context.State.Settings.MemberSlotsTtlMs));
        return context.Accept();
    }

    /// <summary>A slot that ends again and again is one piece of news an hour, or it would push everything else out of the history.</summary>
    private static Outcome ReportSlot(ApplyContext context, ReportSlot c)
    {
        if (context.State.FeatureLevel < FeatureLevels.SlotsLevel)
            return context.Reject(OutcomeCode.FeatureLevel, Why.SlotsLater.Of(context.State.FeatureLevel, FeatureLevels.SlotsLevel));
        if (!context.State.Members.ContainsKey(c.Node)) return context.Reject(OutcomeCode.UnknownNode, Why.UnknownMember.Of(c.Node));
        var ended = new SlotEnded(c.Node, Limits.Brief(c.Slot), c.Fate);
        if (!context.State.Events.Any(record => record.Event is SlotEnded known && known == ended && context.UnixMs - record.UnixMs < SlotNewsMs))
            context.Record("slot.ended", ended);
        return context.Accept();
    }

    /// <summary>Permanent slots that the next configuration does not have any more.</summary>
    private static void RetirePermanentSlots(ApplyContext context, DynamicConfiguration next)
    {
        RetireSlots(context, [.. context.State.Settings.PermanentSlots.Select(static slot => slot.Name)
            .Except(next.PermanentSlots.Select(static slot => slot.Name))]);
        if (context.State.Feeds is { } feeds)
            SetFeeds(context, feeds.RemoveAll(feed => !next.PermanentSlots.Any(slot => slot.IsLogical && slot.Name == feed)));
    }

    /// <summary>The primary has these slots, or is about to make them: from now on the logical ones among them are made no second time.</summary>
    private static void NoteFeeds(ApplyContext context, ImmutableArray<SlotPosition> slots)
    {
        if (slots.IsEmpty || context.State.FeatureLevel < FeatureLevels.SlotsLevel || !context.State.Settings.CopiesLogicalSlots) return;
        ImmutableArray<string> known = context.State.Feeds ?? [];
        ImmutableArray<string> news =
        [
            .. context.State.Settings.PermanentSlots.Where(feed => feed.IsLogical && !known.Contains(feed.Name) && slots.Any(slot => slot.Name == feed.Name))
                .Select(static feed => feed.Name),
        ];
        if (!news.IsEmpty) SetFeeds(context, [.. known, .. news]);
    }

    private static void SetFeeds(ApplyContext context, ImmutableArray<string> feeds) =>
        context.State = context.State with { Feeds = feeds.IsEmpty ? null : [.. feeds.Order(StringComparer.Ordinal)] };

    /// <summary>Members that were removed while the log did not remember their slots.</summary>
    private static void RetireSlotsOfHistory(ApplyContext context) => RetireSlots(context,
    [
        .. context.State.Events.Select(static record => record.Event).OfType<PeerRemoved>().Select(static removed => removed.Node)
            .Where(node => !context.State.Peers.ContainsKey(node)).Select(SlotNames.Of),
    ]);

    private static void RetireSlots(ApplyContext context, ImmutableArray<string> names)
    {
        if (context.State.FeatureLevel < FeatureLevels.SlotsLevel || names.IsEmpty) return;
        ImmutableArray<string> former = context.State.FormerSlots ?? [];
        context.State = context.State with { FormerSlots = Bounded([.. former.Except(names), .. names.Distinct()], FormerSlotCapacity) };
    }
}
