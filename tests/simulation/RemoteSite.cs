using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// The cluster that a standby cluster follows: one line of WAL with failovers of its own, which may lose the newest records, and a link that breaks. It is
/// demoted and promoted by operators who hold the tokens, and follows the simulated cluster while that one writes.
/// </summary>
internal sealed class RemoteSite
{
    public const string Section = """{"standby_cluster":{"host":"far"}}""", None = """{"standby_cluster":null}""";
    private static readonly NodeName Owner = new("remote/site");
    private readonly World world;
    private Wal? end;

    public RemoteSite(World world)
    {
        this.world = world;
        SystemIdentifier = world.Rng.Next() | 1;
        Wal = new(world.NewBranch(new(1), Owner, null, 0), 0);
        for (int i = 0; i < 20; i++) Append();
    }

    public ulong SystemIdentifier { get; }

    public Wal Wal { get; private set; }

    /// <summary>Whether it is the primary of both.</summary>
    public bool IsWritable { get; private set; } = true;

    public bool IsCut { get; set; }

    public bool IsCutFrom(SimHost node) => IsCut || node.Pg.Stall == StallFault.RemoteBlocked;

    /// <summary>Where everything that the simulated cluster acknowledged ends, since it was demoted.</summary>
    public Wal? TheirEnd { get; set; }

    public void Tick()
    {
        if (IsWritable)
        {
            if (world.Rng.Chance(world.WriteRate)) Append();
            return;
        }
        if (IsCut || world.Log.State.Leader is not { } leader || world.NodeOf(leader) is not { HostUp: true, HostIsFrozen: false } node) return;
        if (node.Pg.State == Processes.Primary && !world.Log.State.IsStandbyCluster && end is { } mine)
        {
            end = null;
            if (!mine.IsPrefixOf(node.Pg.Wal))
                throw new InvariantViolation("p", $"{node.Name} was promoted with {node.Pg.Wal}, and the demoted site had acknowledged {mine}");
        }
        if (node.Pg.State is Processes.Primary or Processes.Standby) Take(node);
    }

    /// <summary>
    /// Streams from a node of the simulated cluster, also the last of a primary that stops. Where that cluster failed over without its newest records it is
    /// rewound, as a standby cluster is.
    /// </summary>
    public void Take(SimHost node)
    {
        if (!IsWritable && !IsCut && (Wal.CanStreamFrom(node.Pg.Wal) || node.Pg.Wal.Timeline > Wal.Timeline)) Wal = node.Pg.Wal;
    }

    /// <summary>People copy it from a node of the simulated cluster.</summary>
    public void SetUpAnew(SimHost source) => Wal = source.Pg.Wal;

    /// <summary>Serves a standby leader; whether it does.</summary>
    public bool Serve(SimHost standby, long atMost)
    {
        if (IsCutFrom(standby) || standby.Pg.SystemIdentifier != SystemIdentifier || !standby.Pg.Wal.CanStreamFrom(Wal)) return false;
        standby.Pg.Receive(Wal, atMost);
        return true;
    }

    /// <summary>Another of its servers takes over, without the newest records.</summary>
    public void FailOver()
    {
        if (!IsWritable) return;
        Promote(Math.Max(1, Wal.Length - world.Rng.Between(0, 12)));
    }

    /// <summary>A clean stop: what it has now is all that it acknowledged.</summary>
    public void Demote()
    {
        Append();
        IsWritable = false;
        end = Wal;
    }

    /// <summary>Whether a member has everything that the demoted site acknowledged.</summary>
    public bool IsReachedBy(SimNode node) => end is not { } mine || (node.Pg.HasData && mine.IsPrefixOf(node.Pg.Wal));

    /// <summary>Writes again; after the simulated cluster was demoted it must have all that was acknowledged there.</summary>
    public void TakeBack()
    {
        if (TheirEnd is { } theirs && !theirs.IsPrefixOf(Wal))
            throw new InvariantViolation("p", $"the remote site is promoted with {Wal}, and the demoted cluster had acknowledged {theirs}");
        TheirEnd = null;
        end = null;
        Promote(Wal.Length);
    }

    private void Promote(long fork)
    {
        Wal kept = Wal.Of(Wal.Branch, fork);
        Wal = new(world.NewBranch(Wal.Timeline.Next, Owner, kept.Branch, fork), fork);
        IsWritable = true;
        Append();
        world.Trace.Add(world.Now, "remote", $"is promoted: {Wal}");
    }

    private void Append()
    {
        Wal.Branch.End++;
        Wal = new(Wal.Branch, Wal.Branch.End);
    }
}
