using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using static Patroni.Raft.StateMachine.Operations.OperationMove;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>
/// Decides how long the write pause of a major upgrade waits for the standbys. The commit needs the reserve, a standby that
/// can take over, and one that can confirm commits. Only those prolong the pause. A standby without proof is cloned later.
/// </summary>
internal sealed class ManifestCopies(Operation operation, UpgradeParameters parameters, PlanInput input)
{
    /// <summary>How long a standby that the commit needs may make no progress.</summary>
    private const long StandstillMs = 10_000;

    /// <summary>How much longer the other standbys may take. Without it, a few milliseconds would decide about a clone.</summary>
    private const long GraceMs = 2_000;

    private readonly ClusterState state = input.State;
    private readonly MemberTask[] standbys = [.. operation.Step.Tasks.Skip(1).Where(task => input.State.Members.ContainsKey(task.Node))];

    /// <summary>The standbys that have the shutdown checkpoint and the manifest.</summary>
    public IEnumerable<MemberTask> Proven => standbys.Where(task => task.State == TaskState.Done && Runs(task));

    private IEnumerable<MemberTask> Working => standbys.Where(task => task.IsOpen && Runs(task));

    /// <summary>The next move; null when the upgrade can be committed.</summary>
    public OperationMove? Next(NodeName leader)
    {
        MemberTask[] reserves = [.. standbys.Where(task => task.Node.Value == parameters.Reserve)], others = [.. standbys.Except(reserves)];
        if (parameters.Reserve is not null && reserves is []) return new Fail($"the reserve {parameters.Reserve} is no longer a member");
        OperationMove?[] needed =
        [
            AwaitOne("the reserve", reserves),
            AwaitOne("the standby", [.. others.Where(task => Fitness.WhyDeclines(state.Members[task.Node].Report) is null)]),
            AwaitOne("the standby", [.. others.Intersect(Proven.Concat(Working)).Where(task => CanConfirm(task.Node, leader))]),
        ];
        if ((needed.OfType<Fail>().FirstOrDefault() ?? needed.OfType<OperationMove>().FirstOrDefault()) is { } move) return move;
        if (Working.FirstOrDefault() is not { } late) return null;
        // The step begins again with the leader's name, which records the start of the grace period.
        if (operation.Step.Node is null) return new Advance(operation.Step with { Node = leader });
        return input.UnixNowMs - operation.ChangedUnixMs < GraceMs ? MemberProgress.Await(late, state) : null;
    }

    private OperationMove? AwaitOne(string role, MemberTask[] tasks)
    {
        if (tasks is [] || tasks.Intersect(Proven).Any()) return null;
        MemberTask[] open = [.. tasks.Intersect(Working)];
        if (open is [])
            return new Fail($"{role} {tasks[0].Node} is not ready: {(tasks[0].State == TaskState.Failed ? tasks[0].Reason : "it is down")}");
        // A member reports its progress once in loop_wait.
        long limitMs = StandstillMs + (2 * state.Settings.LoopWaitMs);
        Wait wait = MemberProgress.Await(open[0], state);
        return input.Progress is { } progress && progress.StepIndex == operation.StepIndex && input.UnixNowMs - progress.UnixMs >= limitMs
            ? new Fail($"{role} {open[0].Node} made no progress for {limitMs / 1000} s while the upgrade waited for {wait.For}")
            : wait with { Achieved = [.. open.Select(task => Describe(state.Members[task.Node]))] };
    }

    private static string Describe(Member member) =>
        $"{member.Name} {member.Report.ReceiveLsn} {member.Report.ReplayLsn} {member.Report.ActionProgress}";

    private bool Runs(MemberTask task) =>
        state.Members[task.Node] is { Presence: MemberPresence.Alive, Report.State: PostgresState.Running };

    private bool CanConfirm(NodeName node, NodeName leader) =>
        state.Settings.SynchronousMode != SynchronousMode.Off && OnlyStandby.CanBeSynchronous(state, state.Members[node])
        && SiteChoice.Of(state, leader).Allows(SiteChoice.SiteOf(state, node));
}
