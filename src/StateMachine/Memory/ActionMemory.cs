using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>The long actions that began or ended.</summary>
public sealed record ActionMemory
{
    /// <summary>How the last action ended.</summary>
    public ActionResult? Last { get; init; }
    /// <summary>Whether PostgreSQL has run as a primary since the last action, for example because an operator started it.</summary>
    public bool HasServedSince { get; init; }
    /// <summary>When the last action ended that did more than write settings, or null.</summary>
    public long? ServerChangedMs { get; init; }
    /// <summary>When PostgreSQL last exited because <c>restore_command</c> ended with a signal or a status above 125, or null.</summary>
    public long? RestoreFailedMs { get; init; }
    /// <summary>What was tried in vain.</summary>
    public ActionAttempts Attempts { get; init; } = ActionAttempts.None;
    /// <summary>How the data came here in this life of the agent.</summary>
    public DataOrigin Origin { get; init; }

    /// <summary>The incarnation that the agent's last clone produced, or null until a look has shown it.</summary>
    public Incarnation? Cloned { get; init; }
    /// <summary>Whether a promotion was ordered since nothing was left of the instance the last time.</summary>
    public bool PromotionOrdered { get; init; }
    /// <summary>How long the start under way may take when its request said so, in milliseconds.</summary>
    public long? StartTimeoutMs { get; init; }
    /// <summary>The start of the election in which the standby was restarted without its <c>restore_command</c>, or null.</summary>
    public long? SkipsArchiveAt { get; init; }

    internal ActionMemory Before(NodeAction action) => this with
    {
        PromotionOrdered = PromotionOrdered || action is PromoteAction,
        StartTimeoutMs = action switch
        {
            RestartAction restart => restart.TimeoutMs,
            StartPrimaryAction or StartStandbyAction => null,
            _ => StartTimeoutMs,
        },
    };

    internal ActionMemory After(ActionResult ended) => this with
    {
        Last = ended,
        HasServedSince = false,
        RestoreFailedMs = !ended.Succeeded && ended.Reason.Contains("could not restore file", StringComparison.Ordinal) ? ended.EndedMs : RestoreFailedMs,
        ServerChangedMs = ended.Kind == ActionKind.Follow ? ServerChangedMs : ended.EndedMs,
        Attempts = Attempts.Observe(ended),
        Cloned = ended.Kind == ActionKind.Clone ? null : Cloned,
        Origin = !ended.Succeeded ? Origin : ended.Kind switch
        {
            ActionKind.Initialize => DataOrigin.Initialized,
            ActionKind.Clone => DataOrigin.Cloned,
            ActionKind.Rewind => DataOrigin.Rewound,
            ActionKind.RenewIncarnation => DataOrigin.Unknown,
            _ => Origin,
        },
    };

    /// <summary>A delta restore replaces the data in place, so the log may still hold the WAL position of the former data.</summary>
    internal bool HasReplacedData(NodeObservation world) => world.Data is PresentData data && data.Incarnation == ClonedIn(world)
        && world.State.Members.GetValueOrDefault(world.Self)?.HighWater?.Incarnation != data.Incarnation;

    private Incarnation? ClonedIn(NodeObservation world) =>
        Cloned ?? (Last is { Kind: ActionKind.Clone, Succeeded: true } && !world.IsBusy ? (world.Data as PresentData)?.Incarnation : null);

    internal ActionMemory Observe(NodeObservation world, ArmingChange arming) => this with
    {
        PromotionOrdered = PromotionOrdered && arming != ArmingChange.Disarm,
        Cloned = ClonedIn(world),
        HasServedSince = HasServedSince || (world.Server is PrimaryServer && world.Postgres.LookedMs > Last?.EndedMs),
        StartTimeoutMs = !world.IsBusy && world.Server is PrimaryServer or StandbyServer or ServerRefusing ? null : StartTimeoutMs,
    };
}
