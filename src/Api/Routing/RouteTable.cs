using System.Collections.Immutable;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Endpoints;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using static Patroni.Raft.Api.Routing.RouteAccess;

namespace Patroni.Raft.Api.Routing;

/// <summary>
/// Every route of the REST API. The host maps these rows. OpenApiTests generates openapi.json from the rows, and
/// ReferencePageTests generates the endpoint reference of the manual.
/// </summary>
internal static class RouteTable
{
    private static readonly RouteResponse Invalid = new(400, "The request is invalid. The body gives the cause.");
    private static readonly RouteResponse InvalidParameter = new(400, "A parameter is invalid.");
    private static readonly RouteResponse Unsigned = new(401, "The signature is missing or invalid. Sign with the nonce from the Raft-Nonce header.");
    private static readonly RouteResponse NoSuchMember = new(404, "There is no such member.");
    private static readonly RouteResponse NoSuchOperation = new(404, "There is no such operation.");
    private static readonly RouteParameter OperationId = new("path", "id", "Id of the operation.", IsNumber: true);
    private static readonly RouteResponse NotInMode = new(409, "The member is not in this mode.");
    private static readonly RouteResponse InvalidTime = new(422, "The scheduled time is invalid or in the past.");
    private static readonly RouteResponse NoQuorum = new(503, "No quorum.");
    private static readonly RouteResponse Replaying = new(503, "The starting agent could not catch up with the Raft log.");
    private static readonly RouteResponse Unavailable = new(503, "There is no quorum, or the operation is currently not possible.");

    private static readonly RouteResponse NotRaftLeader =
        new(409, "This node is not the Raft leader. The Raft-Leader header gives the Raft leader's API URL.")
        { Header = new("header", RaftEndpoints.LeaderHeader, "API URL of the Raft leader.") };

    private static readonly RouteParameter[] MemberAndReason =
    [
        new("path", "member", "Name of the member."),
        new("header", RequestRecord.ReasonHeader, "Reason to record in the event log. Percent-encode non-ASCII characters."),
    ];

    public static ImmutableArray<ApiRoute> All { get; } =
    [
        .. HealthRoutes.All, .. Status(), .. Failsafe(), .. Config(), .. Operations(), .. ClusterOperations(), .. Modes(), .. Events(), .. Pages(),
        .. RaftGroupRoutes(),
    ];

    private static ApiRoute[] Status() =>
    [
        Route("GET", "/patroni", Open, StatusEndpoints.Node)
            .About("Status of the node.")
            .Returns<StatusResponse>("The status document."),
        Route("GET", "/cluster", Open, StatusEndpoints.Cluster)
            .About("Members of the cluster.")
            .Returns<ClusterResponse>("The cluster.").Returns(Replaying),
        Route("DELETE", "/cluster", Operator, RemovalEndpoints.Remove)
            .About("Remove the cluster state. Data directories are kept.",
                "First pause the cluster, stop the leader's PostgreSQL and agent, and wait for the lease to expire. "
                + "Running nodes then form a new cluster from their data.")
            .Takes<RemoveClusterRequest>()
            .Returns(200, "Removed.").Returns(404, "The cluster is not initialized.").Returns(409, "The cluster still has a leader.")
            .Returns(412, "The node belongs to another cluster.").Returns(Invalid, NoQuorum),
        Route("GET", "/history", Open, StatusEndpoints.History)
            .About("Timeline history.", "Each entry is [timeline, LSN, reason, time, new leader].")
            .Returns<IReadOnlyList<HistoryRow>>("Rows of timeline, LSN, reason, time, new leader."),
        Route("GET", "/state", OpenOrOperator, StatusEndpoints.State)
            .About("The cluster state.",
                "Uses the names of Patroni's DCS keys, and adds sync_set, lifecycle, generation, feature_level, revision, peers and standby_cluster.")
            .Returns<StateResponse>("The state.").Returns(Replaying),
        Route("GET", "/metrics", Open, StatusEndpoints.Metrics)
            .About("Metrics in Prometheus' text format.")
            .Returns(200, "The metrics."),
        Route("GET", "/slots", Open, SlotEndpoints.List)
            .About("Replication slots of this node, with owner and retained WAL.")
            .Returns<SlotsResponse>("The slots."),
        Route("GET", "/poolers", Open, PoolerEndpoints.Check)
            .About("Test the login to this node's poolers, without pausing them.",
                "The state is ready, unreachable (a switchover skips the pooler) or refused (a switchover is cancelled). "
                + "The list is empty on a witness and in a standby cluster.")
            .Returns<PoolersResponse>("The name, state (ready, unreachable or refused) and reason of each pooler."),
        Route("GET", "/unlogged-tables", Operator, UnloggedTableEndpoints.List)
            .About("The unlogged tables, which a switchover or failover empties.", "The lists are empty in a standby cluster.")
            .Returns<UnloggedTablesResponse>("The tables.").Returns(503, "This node has no data directory that it can read."),
        Route("GET", "/site", Open, SiteEndpoints.Get)
            .About("Replication status of a standby cluster. Queries the remote primary.",
                "`follows` is `nobody`, `demoting` or `remote`. `applies_late` indicates a replay delay. "
                + "`remote.refusal` means that a remote server is running but rejected the query.")
            .Returns<SiteResponse>("The status of this node and of the remote primary."),
        Route("GET", "/backups", Open, BackupEndpoints.List)
            .About("Recent backups and verifications.").Returns<BackupsResponse>("The runs and the problems."),
        Route("POST", "/backups", Operator, BackupEndpoints.Start)
            .About("Start a backup or a verification.").Takes<BackupRequest>()
            .Returns<BackupInfo>("The started run.").Returns(409, "The run cannot start now.").Returns(Invalid, NoQuorum),
        Route("DELETE", "/backups", Operator, BackupEndpoints.Cancel)
            .About("Cancel the running backup or verification.")
            .Returns<BackupInfo>("The cancelled run.").Returns(409, "Nothing is running.").Returns(NoQuorum),
        Route("GET", "/archive", Open, ArchiveEndpoints.List)
            .About("WAL files that are not known to be in the archive.")
            .Returns<ArchiveResponse>("The ranges of files."),
        Route("DELETE", "/archive/gaps", Operator, ArchiveEndpoints.DismissGaps)
            .About("Stop reporting the gaps in the WAL archive.", "The members delete their copies of these files.")
            .Returns(200, "Dismissed.").Returns(404, "No gap is recorded.").Returns(409, "The record changed meanwhile.").Returns(NoQuorum),
        Route("DELETE", "/archive/unarchived", Operator, ArchiveEndpoints.Discard)
            .About("Discard the complete WAL segments that are not archived.", "This frees disk space on all members, and leaves a gap in the archive.")
            .Returns(200, "Discarded.").Returns(404, "No such segment is recorded.")
            .Returns(409, "The record changed meanwhile.").Returns(NoQuorum),
        Route("DELETE", "/slots/{slot}", Operator, SlotEndpoints.Drop)
            .About("Drop an inactive replication slot on this node.")
            .Takes(new RouteParameter("path", "slot", "Name of the slot."))
            .Returns(200, "Dropped.").Returns(404, "The slot does not exist.")
            .Returns(409, "The slot is in use, or the agent would re-create the slot.").Returns(503, "PostgreSQL could not drop the slot."),
    ];

    private static ApiRoute[] Failsafe() =>
    [
        Route("GET", "/failsafe", Open, FailsafeEndpoints.Topology)
            .About("The failsafe topology.")
            .Returns<IReadOnlyDictionary<string, string>>("API URLs by member.").Returns(502, "failsafe_mode is off."),
        Route("POST", "/failsafe", Promise, FailsafeEndpoints.Answer)
            .About("Request a failsafe acknowledgement. Sent by a primary without a quorum.",
                "The node stores the acknowledgement on disk before responding. The response headers lsn and raft-resume give the node's "
                + "end of WAL and its streaming restart position. A pending manual failover causes a refusal.")
            .Takes<FailsafeRequest>()
            .Returns(new RouteResponse(200, "Acknowledged. This node will not become a candidate for ttl seconds.")
            { Header = new("header", "lsn", "The node's end of WAL.") })
            .Returns(500, "The acknowledgement is refused. The body gives the cause.").Returns(502, "failsafe_mode is off.")
            .Returns(Invalid, Unavailable),
    ];

    private static ApiRoute[] Config() =>
    [
        Route("GET", "/config", OpenOrOperator, ConfigEndpoints.Get)
            .About("The dynamic configuration, without defaults.", "A client without write access gets `<masked>` in place of free text.")
            .Returns<SettingMap>("The configuration; ETag is its version.").Returns(502, "The cluster is not initialized.")
            .Returns(Replaying),
        ConfigChange("PATCH", "/config", ConfigEndpoints.Patch).About("Merge changes into the dynamic configuration. A null value removes a key."),
        ConfigChange("PUT", "/config", ConfigEndpoints.Replace).About("Replace the dynamic configuration."),
        // A POST, so that a client that omits the last part of the path changes nothing.
        ConfigChange("POST", "/config/check", ConfigEndpoints.Check).About("Dry run of PATCH /config: validate a change and show the result."),
        Route("GET", "/config/history", Operator, ConfigEndpoints.History)
            .About("Configuration history with the author of each change, oldest first.",
                "Returns the last 50 versions without passwords. Needs the same credentials as a change.")
            .Returns<ConfigHistoryResponse>("Up to 50 versions. The last entry is the current version."),
        Route("GET", "/config/overrides", Operator, ConfigEndpoints.Overrides)
            .About("The keys of the dynamic configuration that have no effect on this node.", "Needs the same credentials as a change.")
            .Returns<OverridesResponse>("Each key with the cause, and without its value."),
        Route("GET", "/config/schema", Open, ConfigEndpoints.Schema)
            .About("Schema of the dynamic configuration.")
            .Returns<SettingMap>("Every setting with its type, default and description."),
    ];

    private static ApiRoute[] Operations() =>
    [
        Handover("/switchover", isFailover: false).About("Perform or schedule a switchover.").Takes<SwitchoverRequest>(),
        Route("DELETE", "/switchover", Operator, HandoverEndpoints.Cancel)
            .About("Delete the scheduled switchover.", "This also cancels a switchover while the primary writes its preparing checkpoint.")
            .Returns(200, "Deleted.").Returns(404, "No switchover is scheduled.")
            .Returns(409, "Another request changed the scheduled switchover.").Returns(NoQuorum),
        Handover("/failover", isFailover: true)
            .About("Perform a manual failover to a named member.",
                "In failsafe mode, the request waits up to ttl for the candidate's failsafe acknowledgement to expire.")
            .Takes<FailoverRequest>(),
        Route("POST", "/restart", Operator, OperationEndpoints.Restart)
            .About("Restart PostgreSQL on this node if the given conditions are met.")
            .Takes<RestartRequest>(isRequired: false)
            .Returns(200, "Restarted.").Returns(202, "Scheduled.").Returns(409, "Another restart is already scheduled.")
            .Returns(500, "A restart cannot be scheduled while the cluster is paused.").Returns(Invalid, InvalidTime)
            .Returns(Unavailable with { Header = new("header", ReplyCodes.Header, $"{ReplyCodes.RestartNotNeeded} or {ReplyCodes.Busy}.") }),
        Route("DELETE", "/restart", Operator, OperationEndpoints.Unschedule)
            .About("Cancel the scheduled restart of this node.")
            .Returns(200, "Dropped.").Returns(404, "No restart is scheduled.").Returns(Unavailable),
        Route("POST", "/reload", Operator, OperationEndpoints.Reload)
            .About("Reload the configuration file and the certificates.")
            .Returns(202, "Accepted.").Returns(503, "The reload failed. The body gives the cause."),
        Route("GET", "/agent", Open, AgentEndpoints.Get)
            .About("The version of this node's agent, and whether the agent has finished its start.")
            .Returns<AgentResponse>("The running agent."),
        Route("POST", "/agent/restart", Operator, AgentEndpoints.Restart)
            .About("Replace this node's agent by the installed program. PostgreSQL keeps running.")
            .Takes<AgentRestartRequest>(isRequired: false)
            .Returns(202, "The agent is restarting.").Returns(Invalid).Returns(409, "The agent keeps running. The body gives the cause."),
        Route("POST", "/reinitialize", Operator, OperationEndpoints.Reinitialize)
            .About("Re-clone this replica.")
            .Takes<ReinitializeRequest>(isRequired: false)
            .Returns(200, "Started.").Returns(Invalid)
            .Returns(Unavailable with { Header = new("header", ReplyCodes.Header, $"{ReplyCodes.Busy} if another action is running.") }),
    ];

    private static ApiRoute[] ClusterOperations() =>
    [
        Route("GET", "/operations", OpenOrOperator, ClusterOperationEndpoints.List)
            .About("The running operation and the recent ones, oldest first.")
            .Returns<OperationsResponse>("The operations.").Returns(Replaying),
        Route("POST", "/operations", Operator, ClusterOperationEndpoints.Start)
            .About("Start an operation, or only check it.")
            .Takes<OperationRequest>()
            .Returns<OperationPlanResponse>("The plan. Nothing was started.")
            .Returns(new RouteResponse(202, "The plan, and the operation that started.", "application/json", typeof(OperationPlanResponse)))
            .Returns(409, "The operation cannot start now. The body gives the cause.").Returns(Invalid, NoQuorum),
        CancelOperation("/operations").About("Cancel the running operation."),
        Route("GET", "/operations/{id}", OpenOrOperator, ClusterOperationEndpoints.Show)
            .About("One operation.")
            .Takes(OperationId)
            .Returns<OperationInfo>("The operation.").Returns(NoSuchOperation, NoQuorum),
        CancelOperation("/operations/{id}").About("Cancel this operation.").Takes(OperationId),
    ];

    private static ApiRoute[] Modes() =>
    [
        Route("POST", "/maintenance/{member}", Operator, static (context, api) => ModeEndpoints.Set(context, api, NodeMode.Maintenance))
            .About("Start node maintenance, which takes a member out of service.")
            .Takes(MemberAndReason).Takes<ModeRequest>(isRequired: false)
            .Returns(200, "Done.").Returns(409, "The member is the leader. Switch over first.").Returns(Invalid, NoSuchMember, Unavailable),
        Route("DELETE", "/maintenance/{member}", Operator, static (context, api) => ModeEndpoints.End(context, api, NodeMode.Maintenance))
            .About("End node maintenance.")
            .Takes(MemberAndReason)
            .Returns(200, "Ended.").Returns(NoSuchMember, NotInMode, NoQuorum),
        Route("POST", "/fence/{member}", Operator, static (context, api) => ModeEndpoints.Set(context, api, NodeMode.Fence))
            .About("Manual fence: stop PostgreSQL on a member and keep it stopped. A leader steps down.")
            .Takes(MemberAndReason).Takes<ModeRequest>(isRequired: false)
            .Returns(200, "PostgreSQL is stopped.").Returns(202, "The manual fence is recorded, but PostgreSQL may still be running.")
            .Returns(409, "The member is the leader of a paused cluster, or another request lifted the fence.")
            .Returns(Invalid, NoSuchMember, Unavailable),
        Route("DELETE", "/fence/{member}", Operator, static (context, api) => ModeEndpoints.End(context, api, NodeMode.Fence))
            .About("Lift a manual fence.")
            .Takes(MemberAndReason)
            .Returns(200, "The fence is lifted. The agent starts PostgreSQL again.").Returns(NoSuchMember, NotInMode, NoQuorum),
    ];

    private static ApiRoute[] Events() =>
    [
        Route("GET", "/events", OpenOrOperator, EventsEndpoints.List)
            .About("The event log, oldest first.")
            .Takes(Number("since", "Only events after this id."), Number("limit", "Return at most this many of the newest events."))
            .Takes(new RouteParameter("query", "audit", "With 1, return only operator requests. Needs the same credentials as a change."))
            .Returns<EventsResponse>("The events.").Returns(InvalidParameter).Returns(403, "audit=1 is not allowed for this client."),
        Route("GET", "/events/stream", OpenOrOperator, EventsEndpoints.Stream)
            .About("Follow the event log as server-sent events.")
            .Takes(Number("since", "Start after this event id."), new("header", "Last-Event-ID", "Start after this event id.", IsNumber: true))
            .Returns(new(200, "A continuous stream of events.", "text/event-stream"), InvalidParameter),
        Route("GET", "/explain", Open, ExplainEndpoints.Get)
            .About("Explain the current state, the failover candidates and the latest leader changes.")
            .Takes(Number("limit", "Number of leader changes, newest first. The default is 1."))
            .Returns<ExplainResponse>("The explanation. lease_age_ms is the time since the last renewal. While a renewal is late, "
                + "now.failover has the expected candidate and in_ms, the time until the lease expires. "
                + "A change has requests only for a client with write access.")
            .Returns(InvalidParameter),
    ];

    private static ApiRoute[] Pages() =>
    [
        Route("GET", "/openapi.json", Open, OpenApiEndpoints.Get)
            .About("The OpenAPI 3.0 description of this API.")
            .Returns<SettingMap>("OpenAPI 3.0."),
        Route("GET", "/ui/", Open, ConsoleEndpoints.Open)
            .About("The web console.")
            .Returns(new RouteResponse(200, "The page.", "text/html")),
        Route("GET", "/ui/events", OpenOrOperator, ConsoleEndpoints.Events)
            .About("The latest 100 events as sentences, for the console.")
            .Returns<ConsoleEventsResponse>("The id, unix_ms, rule and sentence of each event, newest first."),
        Route("GET", "/ui/trend", Open, ConsoleEndpoints.Trend)
            .About("WAL position and replication lag of the last 15 minutes, for the console.")
            .Takes(Number("since", "Only samples after this time, in Unix milliseconds."))
            .Returns<TrendResponse>("The samples, oldest first.").Returns(InvalidParameter),
    ];

    private static ApiRoute[] RaftGroupRoutes() =>
    [
        Route("GET", "/raft/identity", Node, RaftEndpoints.Identity)
            .About("Identity of this node in the Raft group. Used by other agents.")
            .Returns<RaftIdentityResponse>("Cluster id, generation, address, name, scope.").Returns(Unsigned),
        Join(GroupJoiner.RequestPath, isNonVoter: false)
            .About("Join the Raft group. Sent by an agent with raft.join.")
            .Returns(200, "The node is a voter."),
        Join(GroupJoiner.NonVoterPath, isNonVoter: true)
            .About("Join the Raft group without a vote. Sent by an agent with raft.join and raft.voter: false.")
            .Returns(200, "The node is a non-voter."),
        Route("GET", "/raft/links", Open, RaftEndpoints.Links)
            .About("Probe the links between the voters.")
            .Returns<RaftLinksResponse>("The cut links. The probes take a few seconds if a voter does not answer."),
        Route("GET", "/raft/members", RaftGroup, RaftEndpoints.Members)
            .About("Voters of the Raft group.")
            .Returns<RaftMembersResponse>("The voters in members, and any non-voters in non_voters.").Returns(Unsigned),
        Route("POST", "/raft/members", RaftGroup, RaftEndpoints.Add)
            .About("Add a voter.")
            .Takes<AddVoterRequest>()
            .Returns(200, "Added.").Returns(Invalid, NotRaftLeader, Unavailable),
        Route("DELETE", "/raft/members/{**member}", RaftGroup, RaftEndpoints.Remove)
            .About("Remove a voter.")
            .Takes(new RouteParameter("path", "member", "Name or Raft address of the voter.")).Takes<RemoveVoterRequest>(isRequired: false)
            .Returns(200, "Removed.").Returns(Invalid, NotRaftLeader, Unavailable),
        Route("GET", "/raft/secrets", Administrator, SecretEndpoints.Get)
            .About("Fingerprints of the passwords that this node has loaded. Used by patroni-raft secrets.")
            .Returns<SecretsResponse>("The fingerprints, and the password that each role has in this node's PostgreSQL."),
        Route("GET", "/raft/inventory", RaftGroup, InventoryEndpoints.Get)
            .About("The effective settings and pg_hba rules of this node's PostgreSQL.", "A short digest replaces each value that can be a secret.")
            .Returns<Postgres.Inventory.InstanceInventory>("The inventory.").Returns(503, "PostgreSQL cannot be queried."),
        Route("POST", "/raft/repository", RaftGroup, BackupEndpoints.Repository)
            .About("Test, read or expire the backup repository from this node. Used by patroni-raft backup and doctor.")
            .Takes<RepositoryRequest>().Returns<RepositoryResponse>("The result.").Returns(Invalid),
        Route("POST", "/raft/inspection", RaftGroup, InspectionEndpoints.Post)
            .About("Run the checks of patroni-raft doctor on this node. Changes nothing.")
            .Takes<InspectionRequest>()
            .Returns<InspectionResponse>("The members, the failed probes and the results of the checks.").Returns(Invalid),
        Route("POST", "/raft/tls", RouteAccess.Node, TlsEndpoints.Post)
            .About("An encrypted request about managed TLS. Used by agents and by patroni-raft tls.")
            .Takes<EnrollmentRequest>()
            .Returns<EnrollmentResponse>("The encrypted response.").Returns(400, "The request is invalid."),
        Route("POST", "/raft/tokens", RaftGroup, JoinTokenEndpoints.Issue)
            .About("Record a join token. Used by patroni-raft token.")
            .Takes<TokenRequest>()
            .Returns(200, "Recorded.").Returns(Invalid, Unavailable),
        Route("GET", "/raft/keys/{fingerprint}", Open, JoinTokenEndpoints.Key)
            .About("The public key that a join token names. Used by patroni-raft join.")
            .Takes(new RouteParameter("path", "fingerprint", "The fingerprint from the token."))
            .Returns<GroupKeyResponse>("The key.").Returns(404, "The cluster has no such key."),
        Route("POST", "/raft/enrollment", Open, JoinTokenEndpoints.Enroll)
            .About("An encrypted request that contains a join token. Used by patroni-raft join and proxy.")
            .Takes<EnrollmentRequest>()
            .Returns<EnrollmentResponse>("The encrypted response.")
            .Returns(404, "The proxy is unknown.").Returns(409, "The proxy cannot be registered.")
            .Returns(ProxyRequest.UnfinishedStatus, "The registration has made progress. The same request continues it.")
            .Returns(403, "The token is unknown, expired or used up.").Returns(Invalid, NoQuorum),
        Route("POST", "/raft/transfer", RaftGroup, RaftEndpoints.Transfer)
            .About("Change the Raft leader. The primary does not change.")
            .Takes<TransferRequest>()
            .Returns(200, "Moved.").Returns(Invalid, NotRaftLeader, Unavailable),
        Route("POST", "/raft/expire", RaftGroup, RaftEndpoints.Expire)
            .About("Revoke the non-expiring lease of a leader that failed during a cluster pause. Its PostgreSQL must be stopped.")
            .Takes<ExpireRequest>()
            .Returns(200, "The lease is revoked, and a leader election is open.")
            .Returns(412, "The lease cannot be revoked. The body gives the cause.").Returns(Invalid, Unavailable),
    ];

    private static ApiRoute Route(string method, string path, RouteAccess access, Func<HttpContext, ApiContext, Task> handler) =>
        new([method], path, access, handler);

    private static RouteParameter Number(string name, string description) => new("query", name, description, IsNumber: true);

    private static ApiRoute ConfigChange(string method, string path, Func<HttpContext, ApiContext, Task> handler) =>
        Route(method, path, Operator, handler)
            .Takes(new RouteParameter("header", "If-Match", "Apply the change only if the configuration still has this version.")).TakesTree()
            .Returns(new RouteResponse(200, "The whole new configuration; ETag is its version.", "application/json", typeof(SettingMap))
            { Header = new("header", ConfigEndpoints.NoteHeader, "A warning for each setting that is ignored or adjusted.") })
            .Returns(412, "The current configuration version does not match If-Match.").Returns(Invalid, Unavailable);

    private static ApiRoute CancelOperation(string path) =>
        Route("DELETE", path, Operator, ClusterOperationEndpoints.Cancel)
            .Returns<OperationInfo>("The cancelled operation.").Returns(409, "The operation has already ended.").Returns(NoSuchOperation, Unavailable);

    private static ApiRoute Handover(string path, bool isFailover) =>
        Route("POST", path, Operator, (context, api) => HandoverEndpoints.Move(context, api, isFailover))
            .Returns(200, "Completed. The body names the new leader.").Returns(202, "Scheduled.")
            .Returns(412, "A precondition failed. The body gives the cause.").Returns(Invalid, InvalidTime)
            .Returns(Unavailable with
            {
                Header = new("header", ReplyCodes.Header, $"{ReplyCodes.HandoverUnknown} if the operation may still complete."),
            });

    private static ApiRoute Join(string path, bool isNonVoter) =>
        Route("POST", path, Node, (context, api) => RaftEndpoints.Join(context, api, isNonVoter))
            .Takes<JoinRequest>()
            .Returns(412, "Refused. The body names the required change.").Returns(503, "Temporarily not possible. Retry later.")
            .Returns(Invalid, NotRaftLeader);
}
