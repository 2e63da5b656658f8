using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>What a callback is told; the first of its three arguments.</summary>
public enum CallbackAction
{
    /// <summary>on_start</summary>
    OnStart,
    /// <summary>on_stop</summary>
    OnStop,
    /// <summary>on_restart</summary>
    OnRestart,
    /// <summary>on_reload</summary>
    OnReload,
    /// <summary>on_role_change</summary>
    OnRoleChange,
}

/// <summary>The role that a callback is told; the second argument.</summary>
public enum CallbackRole
{
    /// <summary>Nothing was told yet.</summary>
    None,
    /// <summary>replica</summary>
    Replica,
    /// <summary>primary: writable, with the leadership that permits it.</summary>
    Primary,
    /// <summary>standby_leader: it leads a standby cluster.</summary>
    StandbyLeader,
    /// <summary>demoted: it was to be primary, is not, and does not run as a replica yet.</summary>
    Demoted,
}

/// <summary>One call of the user's callback.</summary>
/// <param name="Action">What happened.</param>
/// <param name="Role">The role now; for <see cref="CallbackAction.OnStop"/> the one before.</param>
public sealed record CallbackCall(CallbackAction Action, CallbackRole Role);

/// <summary>
/// Decides which callback is due, with Patroni's moments (patroni/postgresql/__init__.py, <c>call_nowait</c>). Decided by what is seen, not by what was
/// ordered: a fence by the guard, a server that an earlier life of the agent left running and a promotion under way when the agent died count like everything
/// else. What a script was told last is remembered, so that a role is never left without a call that takes it back.
/// </summary>
public sealed record CallbackWatch
{
    private enum Phase { Unknown, Up, Down, Ended }

    /// <summary>What on_stop has for itself before a call that nobody's start brings: that would kill it.</summary>
    private const long StopScriptMs = 5_000;

    /// <summary>Nothing was seen and nothing told.</summary>
    public static CallbackWatch None { get; } = new();

    private Phase Server { get; init; }
    private long StartUnixUs { get; init; }
    private long EndedMs { get; init; }

    /// <summary>The role that was told last.</summary>
    public CallbackRole Told { get; private init; }

    /// <summary>
    /// Whether on_reload is due after an action: when a standby follows somebody else. Whether it uses the slot of a remote primary tells a script nothing, and
    /// may change every few minutes.
    /// </summary>
    /// <param name="action">What was done.</param>
    /// <param name="before">Whom it followed before; null for nobody, or when that is not known.</param>
    public static bool IsReload(NodeAction action, NodeName? before) =>
        action is FollowAction { Upstream: { } followed } && followed != before && !(RemotePrimary.Is(followed) && RemotePrimary.Is(before));

    /// <summary>Takes note of one view.</summary>
    /// <returns>What is remembered, and the call that is due now or null.</returns>
    public (CallbackWatch Next, CallbackCall? Call) Observe(NodeView view)
    {
        // It was killed while no agent was there to say so. The report may come when its replacement is under way.
        if (Server == Phase.Unknown && view.Observed.Fencing.Fenced is not null && !Leads(view)) return End(view, CallbackRole.Primary);
        // A copy may take hours: who was told of a primary must not wait so long to hear that it is none.
        if (view.Observed.Action.Running is ActionKind.Rewind or ActionKind.Clone or ActionKind.RemoveData && Told == CallbackRole.Primary
            && view.NowMs - EndedMs >= StopScriptMs) return Demote();
        if (view.IsBusy) return (this, null);
        return view.Server switch
        {
            StandbyServer or ServerRefusing { Role: PostgresRole.Replica } =>
                Runs(view, view.State.IsStandbyCluster && view.State.Leader == view.Self ? CallbackRole.StandbyLeader : CallbackRole.Replica),
            // A primary that nobody elected is about to be adopted or fenced: no address may be moved to it.
            PrimaryServer or ServerRefusing { Role: PostgresRole.Primary } when Leads(view) => Runs(view, CallbackRole.Primary),
            ServerStopped => Stopped(view),
            _ => (this, null),
        };
    }

    private (CallbackWatch, CallbackCall?) Runs(NodeView view, CallbackRole role)
    {
        long start = view.Observed.Postgres.PostmasterStartUnixUs == 0 ? StartUnixUs : view.Observed.Postgres.PostmasterStartUnixUs;
        CallbackWatch next = this with { Told = role, Server = Phase.Up, StartUnixUs = start };
        CallbackAction? action = Told != CallbackRole.None && Told != role ? CallbackAction.OnRoleChange
            : Server != Phase.Up ? CallbackAction.OnStart
            : StartUnixUs != 0 && StartUnixUs != start ? CallbackAction.OnRestart
            : null;
        return (next, action is { } due ? new(due, role) : null);
    }

    private (CallbackWatch, CallbackCall?) Stopped(NodeView view)
    {
        bool leads = Leads(view);
        if (Server is Phase.Ended or Phase.Unknown) return (this, null);
        if (!leads && view.Memory.Actions.Last is { Succeeded: false, Kind: ActionKind.Promote or ActionKind.StartPrimary }) return Demote();
        bool ordered = Server == Phase.Up && view.Memory.Actions.Last is { Kind: ActionKind.Stop };
        // One that ended by itself is started again under the same leadership, and nothing moves meanwhile.
        return ordered || (Told == CallbackRole.Primary && !leads) ? End(view, Told) : (this with { Server = Phase.Down }, null);
    }

    private (CallbackWatch, CallbackCall?) End(NodeView view, CallbackRole role) =>
        (this with { Told = role, Server = Phase.Ended, EndedMs = view.NowMs }, new(CallbackAction.OnStop, role));

    private (CallbackWatch, CallbackCall?) Demote() =>
        (this with { Told = CallbackRole.Demoted, Server = Phase.Ended }, new(CallbackAction.OnRoleChange, CallbackRole.Demoted));

    private static bool Leads(NodeView view) =>
        view.State.Lease is { } lease && lease.Holder == view.Self && view.Memory.Lease.Keeper.Released?.Epoch != lease.Epoch
        && view.Lease is { } held && held.Epoch == lease.Epoch && held.Permits(view.NowMs);
}
