using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <summary>The agent's commands to the one pooler of the cluster. The pooler stays paused until an agent resumes it.</summary>
internal sealed class PoolerKeeper(World world, SimNode node)
{
    public const string Name = "bouncer:6432";
    private long preparing;
    private long pausing;
    private bool isResuming;

    public PoolerWork Work { get; private set; } = PoolerWork.None;

    /// <summary>The agent starts.</summary>
    public void Forget() => (Work, preparing, pausing, isResuming) = (PoolerWork.None, 0, 0, false);

    public void Execute(Effect effect)
    {
        switch (effect)
        {
            case PreparePoolers prepare when preparing != prepare.RequestIndex:
                preparing = prepare.RequestIndex;
                Later(100, () => Work = Work with { PreparedFor = prepare.RequestIndex, Ready = [Name], Problem = "" });
                break;
            case PausePoolers pause when pausing != pause.Hold.Index:
                Pause(pause.Hold, pause.OutlastsFailure);
                break;
            case ResumePoolers resume when !isResuming:
                isResuming = true;
                // The agent first waits until the load balancer leads to the primary.
                Later(world.Rng.Pick([200, 4000]), () =>
                {
                    isResuming = false;
                    if (node.State.HeldClients?.Index == resume.Hold.Index) Resume(resume.Hold);
                });
                break;
        }
    }

    private void Pause(ClientHold hold, bool outlastsFailure)
    {
        (pausing, world.IsPoolerPaused) = (hold.Index, true);
        world.Trace.Add(world.Now, node.Name.Value, "pauses the pooler");
        Later(1000, () =>
        {
            bool isUnfinished = world.Rng.Chance(0.1);
            if (isUnfinished && !outlastsFailure) Resume(hold);
            Work = Work with { PausedFor = hold.Index, Problem = isUnfinished ? "a client did not finish its transaction" : "" };
        });
    }

    private void Resume(ClientHold hold)
    {
        (Work, world.IsPoolerPaused) = (Work.After(hold, Name), false);
        world.Trace.Add(world.Now, node.Name.Value, "resumes the pooler");
    }

    private void Later(int withinMs, Action action)
    {
        int life = node.Life;
        world.After(world.Rng.Between(5, withinMs), () => node.WhenAwake(() =>
        {
            if (node.Life != life) return;
            action();
            node.Wake();
        }));
    }
}
