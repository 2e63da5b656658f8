using System.Collections.Immutable;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Tells PostgreSQL, beside everything else, for which standbys change feeds wait: a file and a reload. Whoever dies between them leaves the file.
/// </summary>
internal sealed class AwaitedKeeper(World world, SimNode node)
{
    private (ImmutableSortedSet<string> Names, int Server)? told;
    private int underWay;

    /// <summary>Whether a reload is to come.</summary>
    public bool IsTelling => underWay > 0;

    /// <summary>The agent starts.</summary>
    public void Forget() => (told, underWay) = (null, 0);

    public void Keep(ImmutableSortedSet<string> names)
    {
        if (world.Options.Plot != Plot.Feeds || node.Pg.State is not (Processes.Primary or Processes.Standby)) return;
        if (told is { } last && last.Server == node.Pg.Life && last.Names.SetEquals(names)) return;
        told = (names, node.Pg.Life);
        underWay++;
        int life = node.Life;
        world.After(world.Rng.Between(1, 20), () => node.WhenAwake(() =>
        {
            if (node.Life != life) return;
            node.Pg.Awaited.Write(names);
            world.After(world.Rng.Between(1, 20), () => node.WhenAwake(() =>
            {
                if (node.Life != life) return;
                node.Pg.Awaited.Reload();
                underWay--;
            }));
        }));
    }
}
