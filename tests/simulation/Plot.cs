namespace Patroni.Raft.Simulation;

/// <summary>
/// What the nemesis is after. Every world has all kinds of faults; a plot composes some of them again and again into the chain of events at whose end one
/// line of defence stands alone. The product must keep every invariant in all of them.
/// </summary>
internal enum Plot
{
    /// <summary>Nothing in particular.</summary>
    None,
    /// <summary>The quorum is lost for good and the group formed anew from an old log.</summary>
    FormedAnew,
    /// <summary>Winners die between promotion and report, stands travel long, and repaired nodes are cut off before they can say so.</summary>
    LateStands,
    /// <summary>A primary that wrote on beside the group comes back just when another was promoted, whose first checkpoint takes long.</summary>
    EarlyRejoins,
    /// <summary>Primaries without quorum live by promises, and who promised dies, lags behind, or is not reached again.</summary>
    Promises,
    /// <summary>
    /// A replica hears nothing of the group and streams on, while its primary ends, is elected and promoted again, dies before it says so, and another is
    /// promoted at the same position.
    /// </summary>
    DeafReplicas,
    /// <summary>
    /// What proves a lease is lost: hosts reboot and their init system starts PostgreSQL, agents and guards die together and their tmpfs with them, and who
    /// comes back finds no quorum.
    /// </summary>
    Unprovable,
    /// <summary>A hypervisor holds a primary with its clocks while another is elected, and it goes on where it cannot hear of that.</summary>
    HeldGuests,
    /// <summary>Synchronous standbys come and go, the mode changes, data are replaced, and who is elected dies before or soon after the promotion.</summary>
    Standbys,
    /// <summary>The cluster follows another, which fails over by itself and is cut off; operators move the primary between the sites.</summary>
    SecondSite,
    /// <summary>As <see cref="Standbys"/>, with a consumer of a logical slot that follows every primary.</summary>
    Feeds,
    /// <summary>
    /// Members and a reader of WAL are away, some for longer than WAL is kept for them, some for ever, and people have slots of their own, while one primary
    /// follows the other.
    /// </summary>
    Slots,
    /// <summary>As <see cref="Feeds"/>, with a PostgreSQL that does not copy logical slots to standbys: agents do.</summary>
    Copies,
    /// <summary>A member comes back, and into the topology of failsafe mode, just when the primary loses the quorum.</summary>
    Topologies,
    /// <summary>Operators take members into maintenance, fence them and let them go again, just when somebody must lead.</summary>
    Orders,
    /// <summary>
    /// Disks are full, fail or hang, guards and watchdogs are missing, and people reload other tags, on nodes that go on otherwise; who has long had no guard
    /// loses its agent too.
    /// </summary>
    Ailments,
    /// <summary>
    /// People put an older backup of a synchronous standby in the place of its data, and the primary is lost before another has taken its place.
    /// </summary>
    Backups,
    /// <summary>
    /// Nodes come back from earlier snapshots, standbys are promoted by hand, connections break within very large WAL records, tools fail, and several members
    /// diverge at once.
    /// </summary>
    BestCopy,
    /// <summary>A primary runs and does not serve, and the fault stays in place. Other acts are loads that must cause no failover.</summary>
    Stalls,
    /// <summary>A standby leader hangs, or it alone is cut off from the remote primary, and the fault stays in place.</summary>
    StandbyStalls,
    /// <summary>In strict mode, the primary is lost for good while the only asynchronous standby has more WAL than the synchronous one.</summary>
    CatchUp,
    /// <summary>Rolling restarts, re-clones and restores lose their client, the Raft leader or their member at every step.</summary>
    Operations,
    /// <summary>The same for demotions and promotions of the cluster.</summary>
    SiteOperations,
    /// <summary>The same for major upgrades, their rollback and their finish.</summary>
    Upgrades,
    /// <summary>Primaries are lost with their disks while the archive is behind them, or ahead of their standbys.</summary>
    Archives,
    /// <summary>Switchovers and restarts with a slow archive, long checkpoints and silent hooks, and without any fault.</summary>
    Slowness,
    /// <summary>A new primary is lost before a standby follows it, or the primary is restored by hand. The operator follows <c>explain</c>.</summary>
    WaysOut,
    /// <summary>
    /// Members have sites, priorities, <c>nosync</c>, <c>nostream</c>, <c>replicatefrom</c> or no vote, in combination. Replay lags, and single links between
    /// two servers fail.
    /// </summary>
    Features,
    /// <summary>The seed enumerates a <see cref="SiteCase"/>: one site is lost, or one link between two sites is cut, and the fault stays in place.</summary>
    Sites,
    /// <summary>One <see cref="Mishap"/> at a time stays in place. The affected node must name it, and the cluster must keep serving.</summary>
    Mishaps,
    /// <summary>Switchovers and stops of the primary pause a pooler, among all random faults.</summary>
    Poolers,
    /// <summary>Backups and verifications lose their member, their agent or the lease, among all random faults.</summary>
    BackupRuns,
    /// <summary>
    /// A copy confirms commits under a member's name, a standby has unreplayed WAL beyond the fork, or a winner would
    /// be promoted before the end of its WAL. Then the primary is lost.
    /// </summary>
    Evidence,
    /// <summary>One host is lost for good during planned work on a production cluster.</summary>
    HostLoss,
    /// <summary>
    /// The primary's WAL files are deleted or damaged, and it serves that WAL. Operators restart and stop members
    /// meanwhile, and the primary's host may lose power.
    /// </summary>
    LostWal,
    /// <summary>As <see cref="Standbys"/>, in either mode, while the members have two versions of a collation library.</summary>
    Libraries,
}
