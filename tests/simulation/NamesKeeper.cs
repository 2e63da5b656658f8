using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Sets <c>synchronous_standby_names</c> as the core orders it: file, reload, the wait until every process of PostgreSQL has them, a position. Whoever dies
/// between two of these steps leaves the rest as it is.
/// </summary>
internal sealed class NamesKeeper(World world, SimNode node, AwaitedKeeper awaited)
{
    private SetNames? current;

    /// <summary>The agent starts.</summary>
    public void Forget() => current = null;

    public void Set(SetNames order)
    {
        current = order;
        PgModel pg = node.Pg;
        (int life, int server) = (node.Life, pg.Life);
        long before = pg.Wal.Length;
        bool IsCurrent() => node.AgentUp && node.Life == life && ReferenceEquals(current, order);
        bool Answers() => pg.Life == server && pg.State is Processes.Primary or Processes.Standby && !pg.IsHung;
        void End(string? failure, Lsn position)
        {
            current = null;
            node.Core.Step(new NamesSet(order, failure, position, node.LocalMs));
            world.Trace.Add(world.Now, node.Name.Value, $"names {order.Names?.ToString() ?? "of the user"}: {failure ?? "every process has them"}");
            node.Wake();
        }
        void Then(int afterMs, Action next) => world.After(afterMs, () => node.WhenAwake(() =>
        {
            if (!IsCurrent()) return;
            if (Answers() && !world.StepFails()) next();
            else End("PostgreSQL does not answer", default);
        }));
        void Await()
        {
            if (!pg.Sync.IsTaken && !world.Breaks(Mutation.SyncStateBelieved))
            {
                Then(world.Rng.Between(5, 30), Await);
                return;
            }
            if (pg.State == Processes.Primary && order.Names is not null) pg.Append(null);
            long position = world.Breaks(Mutation.SyncPositionBeforeReload) ? before : pg.Wal.Length;
            End(null, pg.State == Processes.Primary ? Wal.LsnOf(position) : default);
        }
        void Write()
        {
            if (awaited.IsTelling)
            {
                Then(world.Rng.Between(1, 20), Write);
                return;
            }
            pg.Sync.Write(order.Names);
            Then(world.Rng.Between(1, 20), () =>
            {
                pg.Sync.Reload();
                Then(world.Rng.Between(1, 30), Await);
            });
        }
        Then(world.Rng.Between(1, 20), Write);
    }
}
