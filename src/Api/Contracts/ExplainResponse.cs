using System.Text.Json;
using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /explain</c>. Each change is a <c>LeadershipStory</c> in the format of <c>StoryJson</c>.</summary>
public sealed record ExplainResponse(
    [Doc(IsAlwaysSent = true)] SituationInfo? Now = null,
    [Doc(IsAlwaysSent = true)] IReadOnlyList<TakeoverInfo>? Takeover = null,
    [Doc(IsAlwaysSent = true)] IReadOnlyList<JsonElement>? Changes = null,
    long? LeaseAgeMs = null,
    long LastId = 0,
    [Doc("The member that an automatic failover is expected to elect.")] string? Successor = null,
    [Doc("Why no member could replace the leader automatically.")] WarningInfo? Problem = null,
    [Doc("What the loss of each site would leave. Absent unless the nodes are in several sites.")] IReadOnlyList<SiteLossInfo>? Sites = null,
    [Doc("The voters that have no `site`, while others have one.")] IReadOnlyList<string>? WithoutSite = null,
    [Doc("What a leader outside of `preferred_site` waits for.")] string? SiteReturn = null,
    [Doc("Present if a failover survives fewer failures than the Raft quorum.")] FailoverLimitInfo? FailoverLimit = null,
    [Doc("How an operator can replace the leader now.")] HandoverOfferInfo? Handover = null,
    [Doc("For how long the node has known no Raft leader. Its view of the other members is that old.")] long? OutdatedMs = null);

/// <summary>The change of the leader that an operator can request.</summary>
public sealed record HandoverOfferInfo(
    [Doc("`Switchover` or `Failover`. Absent if neither is possible.")] string? Kind = null,
    [Doc("For a failover: the possible requests, with the smallest loss first.")] IReadOnlyList<NextStepInfo>? Choices = null);

/// <summary>How many hosts can fail together.</summary>
public sealed record FailoverLimitInfo(
    [Doc("The failures after which a member can still be elected.")] int Failures,
    [Doc("The failures that the Raft quorum survives.")] int QuorumFailures,
    [Doc("How to make a failover survive as many.")] string Remedy);

/// <summary>The expected result of losing one site.</summary>
public sealed record SiteLossInfo(
    string Site,
    [Doc("Whether clients can commit after the loss.")] bool Survives,
    [Doc("Whether the other voters are a Raft majority.")] bool Majority,
    [Doc("The result as a sentence, with the next step.")] string Message,
    [Doc("The leader after the loss: the present one, or the member that would be elected.")] string? Leader = null);

/// <summary>The current leader, or the reasons why there is none. <c>kind</c> names a <c>SituationKind</c>.</summary>
public sealed record SituationInfo(
    string Kind = "",
    [Doc(IsAlwaysSent = true)] string? Headline = null,
    [Doc(IsAlwaysSent = true)] IReadOnlyList<string>? Reasons = null,
    ExpectedFailoverInfo? Failover = null,
    [Doc("The commands that end a wait for the operator, with the smallest loss first.")] IReadOnlyList<NextStepInfo>? NextSteps = null,
    [Doc("During an election: the members whose promotion would undo an accepted restore.")]
    IReadOnlyList<UndoneRestoreInfo>? UndoneRestores = null,
    [Doc("`Healthy`, `Degraded`, or `Critical` if writes have stopped or may stop soon.")] string? Health = null,
    [Doc("The sentences that follow the headline, such as whether a failover would lose commits.")] string? Outlook = null,
    [Doc("The leader, if it is known to hold its lease now.")] string? Leader = null);

/// <summary>An accepted restore that a failover would undo.</summary>
public sealed record UndoneRestoreInfo(
    [Doc("The candidate of that failover.")] string Member,
    [Doc("The consequence as text, with the commands that repeat the restore.")] string Message);

/// <summary>A command that leads to a primary.</summary>
public sealed record NextStepInfo(
    [Doc("`Failover`, `FailoverWithDataLoss`, `Resume`, `Unfence` or `ExpireLease`.")] string Kind,
    string Purpose,
    [Doc("The data that the command gives up. Empty if it gives up none.")] string Loss,
    string Command,
    [Doc("The member that the command names.")] string? Member = null,
    [Doc("The leader whose non-expiring lease the command revokes. Its PostgreSQL must be stopped.")] string? Revokes = null);

/// <summary>The failover that follows unless the leader renews its lease.</summary>
public sealed record ExpectedFailoverInfo([property: JsonIgnore(Condition = Never)] string? Candidate = null, long InMs = 0);

/// <summary>Whether a member could take over now. The lag is in bytes.</summary>
public sealed record TakeoverInfo(
    string Name,
    bool Fit,
    [property: JsonIgnore(Condition = Never)] string? Reason = null,
    bool Synchronous = false,
    [property: JsonIgnore(Condition = Never)] long? Lag = null,
    [Doc("The code of the reason.")] string? Code = null,
    [Doc("The bytes of WAL that the member has received and not yet replayed.")] long? ReplayLag = null,
    [Doc("The member that it should stream from, if that is not the leader.")] string? Upstream = null);
