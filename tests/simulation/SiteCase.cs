using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>One case of <see cref="Plot.Sites"/>.</summary>
/// <param name="Layout">The site of each member. A witness is in the third site.</param>
/// <param name="Primary">The index of the member that is primary when the fault begins.</param>
/// <param name="RaftLeader">The index of the node that leads the Raft group then.</param>
/// <param name="Fault">One site that is lost, or two sites whose link is cut.</param>
internal sealed record SiteCase(string[] Layout, int Primary, int RaftLeader, string[] Fault)
{
    private const string East = "east", West = "west", North = "north";

    private static readonly string[] Modes =
    [
        "\"synchronous_mode\":\"quorum\",\"synchronous_cross_site\":\"prefer_remote\"",
        "\"synchronous_mode\":true",
        "\"synchronous_mode\":true,\"synchronous_cross_site\":\"prefer_remote\",\"synchronous_mode_strict\":true",
        "\"synchronous_mode\":\"quorum\"",
        "\"synchronous_mode\":\"quorum\",\"synchronous_cross_site\":\"remote_only\",\"synchronous_mode_strict\":true",
        "\"synchronous_mode\":false",
        "\"synchronous_mode\":\"quorum\",\"synchronous_cross_site\":\"balanced\",\"synchronous_node_count\":2",
        "\"synchronous_mode\":true,\"synchronous_cross_site\":\"local_only\"",
    ];

    private static readonly SiteCase[] All =
    [
        .. from layout in (string[][])[[East, West, North], [East, West], [East, East, West, West]]
           from primary in Enumerable.Range(0, layout.Length)
           from raftLeader in Enumerable.Range(0, layout.Length | 1)
           from fault in (string[][])[[East], [West], [North], [East, West], [East, North], [West, North]]
           select new SiteCase(layout, primary, raftLeader, fault),
    ];

    /// <summary>This many consecutive seeds cover every case once. Eight such rounds cover every case in every mode.</summary>
    public static int Count => All.Length;

    public static SiteCase Of(ulong seed) => All[seed % (ulong)Count];

    public static string ModeOf(ulong seed) => Modes[((seed % (ulong)Count) + (seed / (ulong)Count)) % (ulong)Modes.Length];

    public string SiteOf(NodeName node) => node.Value is ['n', var digit] ? Layout[digit - '1'] : North;

    public override string ToString() =>
        $"sites {string.Join(',', Layout)}, primary {Primary + 1}, Raft leader {RaftLeader + 1}, {(Fault.Length == 1 ? "lost" : "cut")} {string.Join('-', Fault)}";
}
