using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Client;

/// <summary>What <c>GET /cluster</c> says, with the system identifier that the table's title needs.</summary>
/// <param name="Scope">Name of the cluster.</param>
/// <param name="SystemIdentifier">PostgreSQL's, or "uninitialized".</param>
/// <param name="Members">The members that report: who can be asked for anything.</param>
/// <param name="Document">The whole answer.</param>
public sealed record ClusterView(string Scope, string SystemIdentifier, ImmutableArray<SettingMap> Members, SettingMap Document)
{
    /// <summary>Reads the answers of <c>/cluster</c> and <c>/patroni</c>.</summary>
    public static ClusterView From(SettingMap cluster, string? systemIdentifier) => new(
        SettingReader.Text(cluster["scope"]) ?? "",
        systemIdentifier is { Length: > 0 } ? systemIdentifier : "uninitialized",
        [.. AllIn(cluster).Where(static member => AbsentSince(member) is null)],
        cluster);

    /// <summary>All members, those that do not report too: what lists show.</summary>
    public ImmutableArray<SettingMap> All => [.. AllIn(Document)];

    private static IEnumerable<SettingMap> AllIn(SettingMap cluster) => (cluster["members"] as SettingList)?.Items.OfType<SettingMap>() ?? [];

    /// <summary>Since when a member does not report; <c>null</c> for one that does.</summary>
    public static string? AbsentSince(SettingMap member) => SettingReader.Text(member.Section("raft")["absent_since"]);

    /// <summary>Whether a member has no vote in the Raft group.</summary>
    public static bool IsNonVoter(SettingMap member) => SettingReader.Boolean(member.Section("raft")["voter"]) == false;

    /// <summary>The problems in a member or in a status document. An agent of an earlier version tells only its note.</summary>
    public static ImmutableArray<MemberProblem> Problems(SettingMap member)
    {
        var raft = member.Section("raft");
        return raft["problems"] is SettingList list
            ? [.. list.Items.OfType<SettingMap>()
                .Select(static one => new MemberProblem(SettingReader.Text(one["code"]) ?? "", SettingReader.Text(one["message"]) ?? ""))]
            : SettingReader.Text(raft["note"]) is { Length: > 0 } note ? [new(ProblemCodes.Unclassified, note)] : [];
    }

    /// <summary>The member that holds the lease.</summary>
    public SettingMap? Leader => Members.FirstOrDefault(m => Role(m).EndsWith("leader", StringComparison.Ordinal));

    /// <summary>Whether no node that answers has contact with a majority of the Raft group, and that has lasted longer than an election.</summary>
    public bool HasNoQuorum { get; init; }

    /// <summary>The security warnings, a line each with the members that it applies to.</summary>
    public IEnumerable<string> Warnings => ((Document.Find("raft.warnings") as SettingList)?.Items ?? []).OfType<SettingMap>()
        .Select(static one => $"{string.Join(", ", SettingReader.Texts(one["members"]) ?? [])}: "
            + $"{SettingReader.Text(one["message"])} [{SettingReader.Text(one["code"])}]");

    /// <summary>No automatic failover.</summary>
    public bool IsPaused => SettingReader.Boolean(Document["pause"]) == true;

    /// <summary>A member's name.</summary>
    public static string Name(SettingMap member) => SettingReader.Text(member["name"]) ?? "";

    /// <summary>leader, standby_leader, sync_standby, quorum_standby or replica.</summary>
    public static string Role(SettingMap member) => SettingReader.Text(member["role"]) ?? "";

    /// <summary>Base address of a member's API; <c>null</c> when it has none.</summary>
    public static Uri? Api(SettingMap member) =>
        Uri.TryCreate(SettingReader.Text(member["api_url"]), UriKind.Absolute, out var url) ? new Uri(url.GetLeftPart(UriPartial.Authority)) : null;

    /// <summary>A tag of a member.</summary>
    public static SettingValue? Tag(SettingMap member, string tag) => member.Section("tags")[tag];

    /// <summary>The member is never elected.</summary>
    public static bool NoFailover(SettingMap member) =>
        SettingReader.Boolean(Tag(member, "nofailover")) ?? (SettingReader.Integer(Tag(member, "failover_priority")) is <= 0);
}
