using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Start an operation. From feature level <see cref="Operation.Level"/> on.</summary>
/// <param name="Kind">The name of its planner.</param>
/// <param name="Parameters">A JSON object.</param>
/// <param name="Step">The first step.</param>
/// <param name="ExpectedVersion">The version of the running operation that it replaces; 0 if none may be running.</param>
/// <param name="With">A command that is applied in the same entry, or null. If either is refused, neither takes effect.</param>
public sealed record StartOperation(string Kind, string Parameters, OperationStep Step, long ExpectedVersion, Command? With) : Command
{
    internal override CommandTag Tag => CommandTag.StartOperation;

    internal override void Write(WireWriter w) => w.Text(Kind).Text(Parameters).Step(Step).Int64(ExpectedVersion).Inner(With);

    internal static StartOperation Read(ref WireReader r) => new(r.Text(), r.Text(), r.Step(), r.Int64(), r.Inner());
}

/// <summary>Move the running operation to its next step.</summary>
/// <param name="ExpectedVersion">The operation's version as observed.</param>
/// <param name="Step">The next step.</param>
/// <param name="With">A command that is applied in the same entry, or null.</param>
public sealed record AdvanceOperation(long ExpectedVersion, OperationStep Step, Command? With) : Command
{
    internal override CommandTag Tag => CommandTag.AdvanceOperation;

    internal override void Write(WireWriter w) => w.Int64(ExpectedVersion).Step(Step).Inner(With);

    internal static AdvanceOperation Read(ref WireReader r) => new(r.Int64(), r.Step(), r.Inner());
}

/// <summary>End the running operation.</summary>
/// <param name="ExpectedVersion">The operation's version as observed.</param>
/// <param name="Status">How it ends.</param>
/// <param name="Reason">Why, and the state that it leaves.</param>
/// <param name="With">A command that is applied in the same entry, or null.</param>
public sealed record EndOperation(long ExpectedVersion, OperationStatus Status, string Reason, Command? With) : Command
{
    internal override CommandTag Tag => CommandTag.EndOperation;

    internal override void Write(WireWriter w) => w.Int64(ExpectedVersion).Byte((byte)Status).Text(Reason).Inner(With);

    internal static EndOperation Read(ref WireReader r) => new(r.Int64(), r.Enum<OperationStatus>(), r.Text(), r.Inner());
}

/// <summary>Report the progress of a member's task.</summary>
/// <param name="Touch">The member and its status. Both are recorded together, so a planner never judges a result by an older status.</param>
/// <param name="TaskIndex">The task.</param>
/// <param name="State">Its new state.</param>
/// <param name="Reason">See <see cref="MemberTask.Reason"/>.</param>
/// <param name="Result">See <see cref="MemberTask.Result"/>.</param>
public sealed record ReportTask(TouchMember Touch, long TaskIndex, TaskState State, string Reason, TaskResult Result = default) : Command
{
    /// <summary>The member.</summary>
    public NodeName Node => Touch.Node;

    internal override CommandTag Tag => CommandTag.ReportTask;

    internal override void Write(WireWriter w) => w.Inner(Touch).Int64(TaskIndex).Byte((byte)State).Text(Reason).Result(Result);

    internal static ReportTask Read(ref WireReader r) => new(
        r.Inner() as TouchMember ?? throw new UndecodableException("The report of a task lacks the member's status."),
        r.Int64(), r.Enum<TaskState>(), r.Text(), r.Result());
}
