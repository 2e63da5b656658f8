using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>The tags of a member that the cluster itself understands.</summary>
/// <param name="FailoverPriority">0 when <c>nofailover</c> is true; else <c>failover_priority</c>, 1 by default.</param>
/// <param name="NoLoadBalance"><c>noloadbalance</c></param>
/// <param name="CloneFrom"><c>clonefrom</c></param>
/// <param name="NoSync"><c>nosync</c></param>
/// <param name="NoStream"><c>nostream</c></param>
/// <param name="ReplicateFrom"><c>replicatefrom</c></param>
public sealed record MemberTags(int FailoverPriority, bool NoLoadBalance, bool CloneFrom, bool NoSync, bool NoStream, NodeName? ReplicateFrom)
{
    /// <summary>The node's <c>site</c> among its tags: a key that no tag of a user has.</summary>
    public const string SiteKey = "$site";

    /// <summary>Says that a change feed would end, or lack changes, if the node led now: a key that no tag of a user has.</summary>
    public const string UnreadyFeedsKey = "$unready_feeds";

    /// <summary>Set while the node claims the turn to restart for copies of logical slots: a key that no tag of a user has.</summary>
    public const string CopyTurnKey = "$copy_turn";

    /// <summary>The addresses that follow the primary and are up at the node: a key that no tag of a user has.</summary>
    public const string VipKey = "$vip";

    /// <summary>The codes of the node's security warnings: a key that no tag of a user has.</summary>
    public const string WarningsKey = "$warnings";

    /// <summary>See <see cref="RejectedBy"/>. Never set below feature level 9.</summary>
    public const string RejectedByKey = "$rejected_by";

    /// <summary>See <see cref="Digests"/>. Never set below feature level 9.</summary>
    public const string DigestsKey = "$digests";

    /// <summary>See <see cref="Paths"/>. Never set below feature level 10.</summary>
    public const string PathsKey = "$paths";

    /// <summary>See <see cref="IsNoSyncFromAgent"/>. Never set below feature level 11.</summary>
    public const string AgentsNoSyncKey = "$nosync";

    /// <summary>See <see cref="IsDelayed"/>. Never set below feature level 11.</summary>
    public const string DelayedKey = "$delayed";

    /// <summary>See <see cref="Libraries"/>. Never set below feature level 11.</summary>
    public const string LibrariesKey = "$libraries";

    private static readonly ConditionalWeakTable<MemberReport, MemberTags> Cache = [];

    /// <summary>Data center, zone or region that the node runs in (<c>site</c>); null when it does not say.</summary>
    public string? Site { get; init; }

    /// <summary>The addresses that follow the primary and are up at the node; null when none is.</summary>
    public string? Vip { get; init; }

    /// <summary>Whether a change feed would end, or lack changes, if the node led now (<see cref="StateMachine.Slots.FeedSlots.AreUnready"/>).</summary>
    public bool HasUnreadyFeeds { get; init; }

    /// <summary>Whether the agent has added <c>nosync</c> for the moment, and the operator's tags do not have it.</summary>
    public bool IsNoSyncFromAgent { get; init; }

    /// <summary>Whether the standby runs with <c>recovery_min_apply_delay</c>.</summary>
    public bool IsDelayed { get; init; }

    /// <summary>See <see cref="CopyTurnKey"/>.</summary>
    public bool ClaimsCopyTurn { get; init; }

    /// <summary>0 when <c>nosync</c> is true; else <c>sync_priority</c>, 1 by default.</summary>
    public int SyncPriority { get; init; } = 1;

    /// <summary>The codes of the node's security warnings, separated by blanks; null when it has none.</summary>
    public string? Warnings { get; init; }

    /// <summary>The members that reject the node's replication login, one in each line; null when none does.</summary>
    public string? RejectedBy { get; init; }

    /// <summary>The digests of the settings that a failover should not change; null before the first rehearsal.</summary>
    public string? Digests { get; init; }

    /// <summary>The applications' addresses that the node knows, with its results; null if it does not report them.</summary>
    public ImmutableArray<PathResult>? Paths { get; init; }

    /// <inheritdoc cref="CollationFacts.Libraries"/>
    public ImmutableSortedDictionary<string, string> Libraries { get; init; } = CollationFacts.NoLibraries;

    /// <summary>No tags.</summary>
    public static MemberTags None { get; } = new(1, false, false, false, false, null);

    /// <summary>The tags of a report; read once per report.</summary>
    public static MemberTags Of(MemberReport report) => Cache.GetValue(report, static r => Read(r.TagsJson));

    /// <summary>Whether a key among the tags is the agent's own word, and no tag of a user.</summary>
    public static bool IsAgents(string key) =>
        key is SiteKey or UnreadyFeedsKey or VipKey or WarningsKey or CopyTurnKey or RejectedByKey or DigestsKey or PathsKey
            or AgentsNoSyncKey or DelayedKey or LibrariesKey;

    /// <summary>The tags without what the agent adds, as their user wrote them.</summary>
    public static string OwnJson(string json) =>
        json.Contains("\"$", StringComparison.Ordinal) && SettingJson.ParseObject(json, new List<ConfigurationProblem>()) is { } tags
            ? SettingJson.Write(tags with { Entries = tags.Entries.RemoveAll(static tag => IsAgents(tag.Key)) })
            : json;

    /// <summary>The tags of a node with whom a change feed would not go on for certain.</summary>
    public static string WithUnreadyFeeds(string json) => With(json, UnreadyFeedsKey);

    /// <summary>The tags with <see cref="DelayedKey"/>.</summary>
    public static string WithDelay(string json) => With(json, DelayedKey);

    /// <summary>The tags with <see cref="CopyTurnKey"/>.</summary>
    public static string WithCopyTurn(string json) => With(json, CopyTurnKey);

    /// <summary>The tags of a node at which addresses that follow the primary are up.</summary>
    public static string WithVip(string json, string addresses) => addresses.Length == 0 ? json : With(json, VipKey, new(addresses, SettingScalarKind.Text));

    /// <summary>The tags of a node with the codes of its security warnings.</summary>
    public static string WithWarnings(string json, IEnumerable<string> codes) =>
        string.Join(' ', codes) is { Length: > 0 } text ? With(json, WarningsKey, new(text, SettingScalarKind.Text)) : json;

    /// <summary>The tags with <see cref="RejectedByKey"/>.</summary>
    public static string WithRejectedBy(string json, IEnumerable<NodeName> members) =>
        string.Join('\n', members) is { Length: > 0 } text ? With(json, RejectedByKey, new(text, SettingScalarKind.Text)) : json;

    /// <summary>The tags with <see cref="DigestsKey"/>.</summary>
    public static string WithDigests(string json, string? digests) =>
        digests is null ? json : With(json, DigestsKey, new(digests, SettingScalarKind.Text));

    /// <summary>The tags with <see cref="PathsKey"/>. An empty text says that the node has no such address.</summary>
    public static string WithPaths(string json, string? paths) =>
        paths is null ? json : With(json, PathsKey, new(paths, SettingScalarKind.Text));

    /// <summary>The tags with <see cref="LibrariesKey"/>, whose text has one line <c>library=version</c> for each entry.</summary>
    public static string WithLibraries(string json, ImmutableSortedDictionary<string, string> libraries) => libraries.IsEmpty
        ? json
        : With(json, LibrariesKey, new(string.Join('\n', libraries.Select(static one => $"{one.Key}={one.Value}")), SettingScalarKind.Text));

    /// <summary>Whether a member rejects the node's replication login.</summary>
    public bool IsRejectedBy(NodeName member) => RejectedBy?.Split('\n').Contains(member.Value) == true;

    /// <summary>The tags of a node that is not to be synchronous for the moment, as Patroni reports it.</summary>
    public static string WithoutSync(string json, int featureLevel) =>
        With(featureLevel < FeatureLevels.ProfileLevel || Read(json).NoSync ? json : With(json, AgentsNoSyncKey), "nosync");

    private static string With(string json, string flag) => With(json, flag, new("true", SettingScalarKind.Boolean));

    private static string With(string json, string key, SettingScalar value) =>
        SettingJson.ParseObject(json, new List<ConfigurationProblem>()) is { } tags ? SettingJson.Write(tags.With(key, value)) : json;

    /// <summary>Reads a <c>tags</c> section. <c>nofailover: false</c> and <c>nosync: false</c> win over a priority of 0, as in Patroni.</summary>
    public static MemberTags Read(string json)
    {
        try
        {
            using JsonDocument document = JsonDocument.Parse(json);
            JsonElement tags = document.RootElement;
            if (tags.ValueKind != JsonValueKind.Object) return None;
            int priority = Priority(tags, "nofailover", "failover_priority"), sync = Priority(tags, "nosync", "sync_priority");
            string? from = tags.TryGetProperty("replicatefrom", out JsonElement source) && source.ValueKind == JsonValueKind.String ? source.GetString() : null;
            return new(priority, Flag(tags, "noloadbalance") == true, Flag(tags, "clonefrom") == true, sync <= 0,
                Flag(tags, "nostream") == true, string.IsNullOrEmpty(from) ? null : new NodeName(from))
            {
                SyncPriority = sync,
                HasUnreadyFeeds = Flag(tags, UnreadyFeedsKey) == true,
                IsNoSyncFromAgent = Flag(tags, AgentsNoSyncKey) == true,
                IsDelayed = Flag(tags, DelayedKey) == true,
                ClaimsCopyTurn = Flag(tags, CopyTurnKey) == true,
                Site = tags.TryGetProperty(SiteKey, out JsonElement site) ? site.GetString() : null,
                Vip = tags.TryGetProperty(VipKey, out JsonElement vip) ? vip.GetString() : null,
                Warnings = tags.TryGetProperty(WarningsKey, out JsonElement warnings) ? warnings.ToString() : null,
                Digests = tags.TryGetProperty(DigestsKey, out JsonElement digests) ? digests.ToString() : null,
                Paths = tags.TryGetProperty(PathsKey, out JsonElement paths) ? PathResult.Parse(paths.ToString()) : null,
                Libraries = ReadLibraries(tags.TryGetProperty(LibrariesKey, out JsonElement libraries) ? libraries.ToString() : ""),
                RejectedBy = tags.TryGetProperty(RejectedByKey, out JsonElement rejecting) ? rejecting.ToString() : null,
            };
        }
        catch (JsonException)
        {
            return None;
        }
    }

    private static ImmutableSortedDictionary<string, string> ReadLibraries(string text) => CollationFacts.NoLibraries.SetItems(
        from line in text.Split('\n')
        let at = line.LastIndexOf('=')
        where at > 0
        select KeyValuePair.Create(line[..at], line[(at + 1)..]));

    /// <summary>A priority beside the flag that means 0; the flag counts when both are given.</summary>
    private static int Priority(JsonElement tags, string flag, string priority) =>
        (Flag(tags, flag), Number(tags, priority)) switch
        {
            (true, _) => 0,
            (false, <= 0) => 1,
            (_, var number) => number,
        };

    private static bool? Flag(JsonElement tags, string name) =>
        !tags.TryGetProperty(name, out JsonElement value) ? null : value.ValueKind switch
        {
            JsonValueKind.True => true,
            JsonValueKind.False => false,
            JsonValueKind.String => value.GetString()!.ToLowerInvariant() is "true" or "on" or "yes" or "1",
            JsonValueKind.Number => value.TryGetInt32(out int number) && number != 0,
            _ => null,
        };

    private static int Number(JsonElement tags, string name) =>
        !tags.TryGetProperty(name, out JsonElement value) ? 1
        : value.ValueKind == JsonValueKind.Number && value.TryGetInt32(out int number) ? number
        : value.ValueKind == JsonValueKind.String && int.TryParse(value.GetString(), out int parsed) ? parsed
        : 1;
}
