using System.Globalization;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench;

/// <summary>The systems compared.</summary>
internal enum SystemUnderTest
{
    Patroni,
    PatroniRaft,

    /// <summary>The same with <c>raft.transport: http</c>.</summary>
    PatroniRaftHttp,
}

/// <summary>What is measured; the order is the order of the table.</summary>
internal enum Figure
{
    HostCrashLowestTiming,
    HostCrashTtl20,
    Switchover,
    PostmasterKilled,
    WholeFromNothing,
    CommitP50,
    CommitP99,
    FollowerCommitP50,
    CommitsPerSecond,
    MemoryMib,
    GuardRssMib,
    GuardPssMib,
    CpuPercent,
    MemoryAfterLoadMib,
    IdleTurnMicroseconds,
    IdleTurnBytes,
    RestPrimary,
    RestPrimaryP99,
    RestStatus,
    RestCluster,
    RestMetrics,
    LeasesLostUnderLoad,
    ListStartUp,
    SyncHostCrash,
    QuorumHostCrash,
    CutOff,
    CutOffAsynchronous,
    FalseAlarms,
    SyncCommit,
    PlainCommit,
    SyncSwitchover,
    SiteChange,
    SitePromotion,
    SlotOfRemoved,
    SlotUpkeep,
}

/// <summary>What belongs together, and who takes part in it.</summary>
internal static class Figures
{
    /// <summary>Figures that are asked for by one word after <c>--only</c>.</summary>
    public static readonly IReadOnlyDictionary<string, Figure[]> Groups = new Dictionary<string, Figure[]>
    {
        ["synchronous"] =
        [
            Figure.SyncHostCrash, Figure.QuorumHostCrash, Figure.CutOff, Figure.FalseAlarms, Figure.SyncCommit, Figure.PlainCommit, Figure.SyncSwitchover,
        ],
        ["transport"] =
        [
            Figure.CommitP50, Figure.CommitP99, Figure.FollowerCommitP50, Figure.CommitsPerSecond, Figure.HostCrashLowestTiming, Figure.Switchover,
            Figure.PostmasterKilled,
        ],
        ["footprint"] =
        [
            Figure.MemoryMib, Figure.GuardRssMib, Figure.GuardPssMib, Figure.CpuPercent, Figure.MemoryAfterLoadMib, Figure.IdleTurnMicroseconds,
            Figure.IdleTurnBytes,
        ],
        ["sites"] = [Figure.SiteChange, Figure.SitePromotion],
        ["slots"] = [Figure.SlotOfRemoved, Figure.SlotUpkeep],
    };

    /// <summary>What needs the store alone.</summary>
    public static readonly Figure[] Commits = [Figure.CommitP50, Figure.CommitP99, Figure.FollowerCommitP50, Figure.CommitsPerSecond];

    public static IEnumerable<Figure> Parse(string names) =>
        names.Split(',').SelectMany(name => Groups.TryGetValue(name, out var group) ? group : [Enum.Parse<Figure>(name)]);
}

/// <summary>Raw numbers as they come in, kept in a file line by line, so that an interrupted run loses nothing.</summary>
internal sealed class Measurements(string rawFile)
{
    private readonly Dictionary<(SystemUnderTest, Figure), List<double>> values = [];
    private readonly Dictionary<(SystemUnderTest, Figure), int> lost = [];
    private readonly Dictionary<(SystemUnderTest, Figure), int> failures = [];

    public void Add(SystemUnderTest system, Figure figure, double value, JsonObject? details = null)
    {
        if (!values.TryGetValue((system, figure), out var list))
        {
            values[(system, figure)] = list = [];
        }

        list.Add(value);
        var line = new JsonObject
        {
            ["at"] = DateTime.UtcNow.ToString("u", CultureInfo.InvariantCulture),
            ["system"] = system.ToString(),
            ["figure"] = figure.ToString(),
            ["value"] = Math.Round(value, 3),
        };
        foreach (var (key, detail) in details ?? [])
        {
            line[key] = detail?.DeepClone();
        }

        File.AppendAllText(rawFile, line.ToJsonString() + "\n");
        Console.Error.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{system,-15} {figure,-21} {value:0.###} {details?.ToJsonString()}"));
    }

    public void Add(SystemUnderTest system, Figure figure, Outage outage)
    {
        lost[(system, figure)] = Lost(system, figure).GetValueOrDefault() + outage.Lost;
        Add(system, figure, outage.LongestGap.TotalSeconds, new JsonObject
        {
            ["acknowledged"] = outage.Acknowledged,
            ["lost"] = outage.Lost,
            ["whole_again_s"] = outage.WholeAgain is { } whole ? Math.Round(whole.TotalSeconds, 2) : null,
        });
    }

    /// <summary>A repetition that did not come to an end is shown, not hidden.</summary>
    public void AddFailure(SystemUnderTest system, Figure figure, string message)
    {
        failures[(system, figure)] = Failures(system, figure) + 1;
        File.AppendAllText(rawFile, new JsonObject
        {
            ["at"] = DateTime.UtcNow.ToString("u", CultureInfo.InvariantCulture),
            ["system"] = system.ToString(),
            ["figure"] = figure.ToString(),
            ["failure"] = message,
        }.ToJsonString() + "\n");
        Console.Error.WriteLine($"{system,-15} {figure,-21} failed: {message}");
    }

    public int Failures(SystemUnderTest system, Figure figure) => failures.GetValueOrDefault((system, figure));

    /// <summary>Whether there is a result or a failure.</summary>
    public bool Knows(SystemUnderTest system, Figure figure) => Values(system, figure).Count > 0 || Failures(system, figure) > 0;

    public IReadOnlyList<double> Values(SystemUnderTest system, Figure figure) => values.GetValueOrDefault((system, figure)) ?? [];

    public double? Median(SystemUnderTest system, Figure figure)
    {
        var sorted = Values(system, figure).Order().ToArray();
        return sorted.Length == 0 ? null : (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    /// <summary>Acknowledged rows lost over all repetitions; null where loss is not counted.</summary>
    public int? Lost(SystemUnderTest system, Figure figure) => this.lost.TryGetValue((system, figure), out var lost) ? lost : null;
}
