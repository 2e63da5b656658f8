using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Tests.Shared;

/// <summary>
/// Finds the kills, failovers, restarts and re-clones that the operator did not request. Starts and crashes are read
/// from PostgreSQL's own log, so they count even if the agent does not report them. Use it on a settled cluster.
/// </summary>
internal sealed class DisruptionCheck(ProductionProfile profile)
{
    private readonly Dictionary<HarnessNode, Traces> seen = profile.Nodes.ToDictionary(static node => node, Traces.Of);
    private int seenEvents = profile.Events.All.Count;

    /// <summary>Judges the time since the previous call, or since the creation of this check.</summary>
    public List<OracleFinding> Judge(Requested requested)
    {
        RecordedEvent[] events = [.. profile.Events.All.Skip(seenEvents)];
        seenEvents += events.Length;
        RecordedEvent[] elections = [.. events.Where(static one => one.Type == "vacancy_opened")];
        IEnumerable<RecordedEvent> planned = elections.Where(static one => one["reason"] == "Switchover").Take(requested.Switchovers);
        return
        [
            .. elections.Except(planned).Select(static one => new OracleFinding(Violation.Failover, one.Fields.ToJsonString())),
            .. events.Where(static one => one.Type == "guard_fenced")
                .Select(static one => new OracleFinding(Violation.Kill, one.Fields.ToJsonString())),
            .. profile.Archive.TakeKilledCalls().Select(static file => new OracleFinding(Violation.KilledArchiveCommand, file)),
            .. profile.Nodes.SelectMany(node => Judge(node, requested.Restarts.Count(other => other == node))),
        ];
    }

    private IEnumerable<OracleFinding> Judge(HarnessNode node, int restarts)
    {
        Traces before = seen[node], now = seen[node] = Traces.Of(node);
        if (now.Crashes > before.Crashes)
            yield return new(Violation.Kill, $"PostgreSQL on {node.Name} started without a clean shutdown");
        if (now.Starts - before.Starts > restarts)
            yield return new(Violation.Restart, $"PostgreSQL on {node.Name} started {now.Starts - before.Starts} times instead of {restarts}");
        if (now.Agent != before.Agent)
            yield return new(Violation.Restart, $"the agent of {node.Name} ended");
        if (now.Incarnation != before.Incarnation)
            yield return new(Violation.ReplacedData, $"{node.Name} was re-cloned or rewound");
    }

    private sealed record Traces(int Starts, int Crashes, int? Agent, string Incarnation)
    {
        public static Traces Of(HarnessNode node)
        {
            string[] log = File.ReadAllLines(ProfileSettings.PostgresLog(node));
            int Count(string text) => log.Count(line => line.Contains(text, StringComparison.Ordinal));
            return new(Count("LOG:  starting PostgreSQL"),
                Count("database system was interrupted") + Count("database system shutdown was interrupted"),
                node.AgentRuns ? node.AgentId : null,
                File.ReadLines(Path.Combine(node.DataDirectory, DataIncarnation.FileName)).First());
        }
    }
}
