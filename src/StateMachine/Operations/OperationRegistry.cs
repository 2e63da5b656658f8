using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>All kinds of operations.</summary>
internal static class OperationRegistry
{
    public static readonly ImmutableArray<OperationPlanner> Planners =
    [
        new RollingRestartPlanner(),
        new ReinitPlanner(),
        new RestorePlanner(),
        new DemotionPlanner(),
        new PromotionPlanner(),
        new UpgradePlanner(onlyChecks: true),
        new UpgradePlanner(onlyChecks: false),
        new UpgradeRollbackPlanner(),
        new UpgradeFinishPlanner(),
        new SwitchoverPlanner(SwitchoverParameters.Kind),
        new SwitchoverPlanner(SwitchoverParameters.SiteReturn),
        new SwitchoverPlanner(SwitchoverParameters.VipMove),
        new RebuildPlanner(),
    ];
}

/// <summary>JSON of the parameters of all kinds. The CLI writes them, and the planners read them.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    Converters = [typeof(TimeWithOffsetConverter)],
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(RollingRestartParameters))]
[JsonSerializable(typeof(ReinitParameters))]
[JsonSerializable(typeof(RestoreReplicasParameters))]
[JsonSerializable(typeof(DemotionParameters))]
[JsonSerializable(typeof(PromotionParameters))]
[JsonSerializable(typeof(UpgradeParameters))]
[JsonSerializable(typeof(UpgradeRollbackParameters))]
[JsonSerializable(typeof(UpgradeFinishParameters))]
[JsonSerializable(typeof(SwitchoverParameters))]
[JsonSerializable(typeof(RebuildParameters))]
public sealed partial class OperationParameters : JsonSerializerContext;
