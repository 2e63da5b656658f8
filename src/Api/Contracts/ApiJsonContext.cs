using System.Text.Json.Serialization;
using Patroni.Raft.Api.Json;

namespace Patroni.Raft.Api.Contracts;

/// <summary>Source-generated JSON for every request body and response of the REST API.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Metadata,
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    MaxDepth = PythonJsonWriter.MaxDepth,
    Converters =
    [
        typeof(TreeConverter), typeof(LagConverter), typeof(HistoryRowConverter),
        typeof(NullOrConverter<string>), typeof(NullOrConverter<long?>),
    ])]
[JsonSerializable(typeof(StatusResponse))]
[JsonSerializable(typeof(ClusterResponse))]
[JsonSerializable(typeof(IReadOnlyList<HistoryRow>))]
[JsonSerializable(typeof(StateResponse))]
[JsonSerializable(typeof(SlotsResponse))]
[JsonSerializable(typeof(ArchiveResponse))]
[JsonSerializable(typeof(BackupsResponse))]
[JsonSerializable(typeof(BackupRequest))]
[JsonSerializable(typeof(RepositoryRequest))]
[JsonSerializable(typeof(RepositoryResponse))]
[JsonSerializable(typeof(PoolersResponse))]
[JsonSerializable(typeof(UnloggedTablesResponse))]
[JsonSerializable(typeof(SiteResponse))]
[JsonSerializable(typeof(IReadOnlyDictionary<string, string>))]
[JsonSerializable(typeof(ConfigHistoryResponse))]
[JsonSerializable(typeof(EventsResponse))]
[JsonSerializable(typeof(ExplainResponse))]
[JsonSerializable(typeof(ConsoleEventsResponse))]
[JsonSerializable(typeof(TrendResponse))]
[JsonSerializable(typeof(RaftIdentityResponse))]
[JsonSerializable(typeof(RaftMembersResponse))]
[JsonSerializable(typeof(RaftLinksResponse))]
[JsonSerializable(typeof(SecretsResponse))]
[JsonSerializable(typeof(AgentResponse))]
[JsonSerializable(typeof(AgentRestartRequest))]
[JsonSerializable(typeof(RemoveClusterRequest))]
[JsonSerializable(typeof(FailsafeRequest))]
[JsonSerializable(typeof(SwitchoverRequest))]
[JsonSerializable(typeof(FailoverRequest))]
[JsonSerializable(typeof(RestartRequest))]
[JsonSerializable(typeof(ReinitializeRequest))]
[JsonSerializable(typeof(ModeRequest))]
[JsonSerializable(typeof(JoinRequest))]
[JsonSerializable(typeof(AddVoterRequest))]
[JsonSerializable(typeof(RemoveVoterRequest))]
[JsonSerializable(typeof(TransferRequest))]
[JsonSerializable(typeof(ExpireRequest))]
[JsonSerializable(typeof(OperationRequest))]
[JsonSerializable(typeof(OperationPlanResponse))]
[JsonSerializable(typeof(OperationsResponse))]
[JsonSerializable(typeof(OverridesResponse))]
[JsonSerializable(typeof(Postgres.Inventory.InstanceInventory))]
[JsonSerializable(typeof(TokenRequest))]
[JsonSerializable(typeof(GroupKeyResponse))]
[JsonSerializable(typeof(EnrollmentRequest))]
[JsonSerializable(typeof(EnrollmentResponse))]
[JsonSerializable(typeof(Enrollment))]
[JsonSerializable(typeof(EnrollmentResult))]
[JsonSerializable(typeof(IReadOnlyList<Agent.Setup.Finding>))]
internal sealed partial class ApiJsonContext : JsonSerializerContext;
