using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>Binary form of the parts that the operation commands share.</summary>
internal static class OperationCodec
{
    public static WireWriter Step(this WireWriter w, OperationStep step) =>
        w.Text(step.Name).Int64(step.TimeoutMs).OptionalNode(step.Node).Bool(step.Drains)
            .List(step.Done, static (w, node) => w.Node(node))
            .List(step.Tasks, static (w, task) => w.Node(task.Node).Byte((byte)task.Kind).Int64(task.Index).UInt64(task.Position.Value)
                .UInt64(task.Incarnation.Value).Bool(task.Interrupts).Byte((byte)task.State).Text(task.Reason).Result(task.Result));

    public static OperationStep Step(this ref WireReader r) => new(r.Text(), r.Int64())
    {
        Node = r.OptionalNode(),
        Drains = r.Bool(),
        Done = r.List(4, static (ref r) => r.Node()),
        Tasks = r.List(35, static (ref r) => new MemberTask(r.Node(), r.Enum<TaskKind>())
        {
            Index = r.Int64(),
            Position = new(r.UInt64()),
            Incarnation = new(r.UInt64()),
            Interrupts = r.Bool(),
            State = r.Enum<TaskState>(),
            Reason = r.Text(),
            Result = r.Result(),
        }),
    };

    public static WireWriter Result(this WireWriter w, TaskResult result) =>
        w.UInt64(result.Position.Value).UInt64(result.SystemIdentifier).UInt64(result.Incarnation.Value);

    public static TaskResult Result(this ref WireReader r) => new(new(r.UInt64()), r.UInt64(), new(r.UInt64()));

    /// <summary>A command within another one. The tag 0 stands for none.</summary>
    public static WireWriter Inner(this WireWriter w, Command? command)
    {
        w.Byte((byte)(command?.Tag ?? 0));
        command?.Write(w);
        return w;
    }

    public static Command? Inner(this ref WireReader r) => r.Byte() switch
    {
        0 => null,
        >= (byte)CommandTag.StartOperation and <= (byte)CommandTag.ReportTask =>
            throw new UndecodableException("An operation command contains another operation command."),
        byte tag => CommandCodec.Read(ref r, tag),
    };
}
