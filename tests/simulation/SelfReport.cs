using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Simulation;

/// <summary>What only the driver knows of its node's report: places, tags, positions. The core adds the rest.</summary>
internal sealed class SelfReport(World world, SimNode node)
{
    private (int Life, StandbyServer Answer)? last;

    public MemberReport Now()
    {
        PgModel pg = node.Pg;
        ServerView server = pg.Server(0);
        // A standby that cannot be queried reports its last answer.
        if (server is StandbyServer answer) last = (pg.Life, answer);
        else if (server is PrimaryServer) last = null;
        else if (server is ServerUnresponsive or ServerRefusing && last?.Life == pg.Life) server = last.Value.Answer;
        return new()
        {
            ApiUrl = node.Name.Value,
            Host = node.Name.Value,
            Port = 5432,
            ServerVersion = world.Options.Plot == Plot.Copies ? 150_000 : node.Upgrade.Seen.Major * 10_000,
            TagsJson = node.File.TagsJson,
            Site = node.File.Site,
            PendingRestart = world.Options.Plot == Plot.Operations ? pg.Limit.Pending(pg) : [],
            Findings = ProblemList.Of(node.Reported).With(FindingKind.Unfit,
                MemberReport.Unfitness("", node.Watchdog.Problem is not null || node.Mishap == Mishap.NoWatchdog)),
            Timeline = server switch { PrimaryServer p => p.Timeline, StandbyServer s => s.Timeline, _ => (pg.Data() as PresentData)?.Timeline ?? default },
            WriteLsn = server is PrimaryServer primary ? primary.WriteLsn : default,
            ReceiveLsn = new((server is StandbyServer standby ? standby.EndOfWal : default).Value),
            ReplayLsn = server is StandbyServer replaying ? replaying.ReplayLsn : default,
        };
    }
}
