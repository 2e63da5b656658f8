using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <content>The plot <see cref="Plot.WaysOut"/>, and the operator who follows the advice of <c>explain</c>.</content>
internal sealed partial class Nemesis
{
    private Action<SimNode>? atRecordedPromotion;

    /// <summary>Called when the Raft log records a promotion.</summary>
    public void Recorded(NodeName primary)
    {
        (Action<SimNode>? act, atRecordedPromotion) = (atRecordedPromotion, null);
        if (act is not null) world.After(world.Rng.Between(0, 40), () => act(world.NodeOf(primary)!));
    }

    private void LeaveNoCandidate()
    {
        if (Primary is not { } primary || !world.Oracle.IsWhole()
            || world.Nodes.Exists(static node => node.HasPostgres && !node.Pg.IsStreaming && !node.Pg.IsWritable))
        {
            world.After(500, Next);
            return;
        }
        if (world.Rng.Chance(0.4))
        {
            RestoreByHand(primary);
            return;
        }
        atRecordedPromotion = winner => LoseNewPrimary(winner, primary);
        if (world.Rng.Chance(0.5)) primary.CrashHost();
        else primary.Post(new RequestHandover(HandoverKind.Switchover, null, null, null, null));
    }

    private void LoseNewPrimary(SimNode winner, SimNode former)
    {
        if (over) return;
        Say($"{winner.Name} is lost right after its promotion");
        winner.CrashHost();
        if (world.Options.DataNodes == 2 || world.Rng.Chance(0.5)) former.Reboot();
        bool needsOperator = world.Options.Synchronous || world.Log.State.Settings.CheckTimeline;
        world.After(ServedWithinMs, () =>
        {
            if (over || HasPrimary()) EndAct();
            else if (needsOperator) AskOperator();
            else throw new InvariantViolation("live", $"there is no primary {ServedWithinMs} ms after the loss of {winner.Name}");
        });
    }

    /// <summary>As deployment tools do it: with all agents stopped, or during a pause.</summary>
    private void RestoreByHand(SimNode primary)
    {
        Wal backup = Wal.Of(primary.Pg.Wal.Branch, Math.Max(2, primary.Pg.Wal.Length - world.Rng.Between(0, 300)));
        bool pauses = world.Rng.Chance(0.5);
        if (pauses) Patch("""{"pause":true}""");
        // The restore must go back behind the last reports in the Raft log.
        world.After(8000, () =>
        {
            if (over) return;
            Say($"an operator restores {primary.Name} to {backup} and promotes it");
            foreach (SimNode node in world.Nodes.Where(node => node == primary || (node.HasPostgres && world.Rng.Chance(pauses ? 0.5 : 1))))
            {
                if (!pauses) node.KillAgent();
                node.Pg.Kill();
                world.After(world.Rng.Between(100, 3000), node.StartAgent);
            }
            primary.Pg.RestoreAndPromote(backup, new(world.Log.State.LatestPromotion!.Timeline.Value + 1));
            primary.Wake();
            world.Data.IsDisturbed = true;
            if (pauses) world.After(5000, () => Patch("""{"pause":null}"""));
            Epoch epoch = world.Log.State.Lease!.Epoch;
            world.After(ServedWithinMs, () =>
            {
                if (over) return;
                if (world.Log.State.LatestPromotion!.Epoch != epoch || world.Log.State.Settings.Pause != pauses || HasPrimary())
                    throw new InvariantViolation("x", $"the cluster went on after the restore of {primary.Name}, and no operator has chosen how");
                AskOperator();
            });
        });
    }

    /// <summary>(advice): one printed step must give a primary.</summary>
    private void AskOperator()
    {
        NextStep step = TakeNextStep() ?? throw new InvariantViolation("advice", "the cluster waits for an operator, and explain names no next step");
        world.After(ServedWithinMs, () =>
        {
            if (!over && !HasPrimary()) throw new InvariantViolation("advice", $"'{step.Command}' gave no primary");
            EndAct();
        });
    }

    private void EndAct()
    {
        if (over) return;
        if (world.Log.State.Settings.Pause) Patch("""{"pause":null}""");
        foreach (SimNode node in world.Nodes) node.Reboot();
        world.After(world.Rng.Between(500, 3000), Next);
    }

    private bool HasPrimary() => Primary is { AnswersAsPrimary: true };

    /// <summary>Runs any of the commands that <c>explain</c> prints, and returns it; null if there is none.</summary>
    private NextStep? TakeNextStep()
    {
        ClusterState state = world.Log.State;
        if (Situations.Of(state, state.Events, [], 0).NextSteps is not { } steps) return null;
        NextStep step = world.Rng.Pick([.. steps]);
        Say($"an operator reads: {step.Describe()}");
        if (step.Kind is NextStepKind.Failover or NextStepKind.FailoverWithDataLoss && step.Loss.Length == 0)
            throw new InvariantViolation("advice", $"'{step.Command}' is advised without a word about the loss");
        world.Rng.Pick([.. world.Nodes.Where(static node => node.AgentUp)]).Post(step.Kind switch
        {
            NextStepKind.Resume => new PatchConfig("""{"pause":null}""", 0),
            NextStepKind.Unfence => new EndNodeMode(step.Member!.Value, NodeMode.Fence, 0, false),
            _ => new RequestHandover(HandoverKind.Failover, null, step.Member, null, null) { AcceptsDataLoss = step.Kind == NextStepKind.FailoverWithDataLoss },
        });
        return step;
    }
}
