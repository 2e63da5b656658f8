using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Configuration;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>GET /config/history</c>, oldest first.</summary>
public sealed record ConfigHistoryResponse(IReadOnlyList<ConfigVersionInfo> Versions);

/// <summary>One version of the dynamic configuration.</summary>
public sealed record ConfigVersionInfo(
    long Version,
    [property: JsonIgnore(Condition = Never)] string? Time,
    [property: JsonIgnore(Condition = Never)] AuthorInfo? By,
    SettingMap Config);

/// <summary>The operator who requested a change.</summary>
public sealed record AuthorInfo(string User = "", string Login = "", string Address = "", string Reason = "");
