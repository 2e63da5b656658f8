using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>GET /config/history</c> (ours): the dynamic configurations that were in force, oldest first, and who changed them.</summary>
internal static class ConfigHistoryDocument
{
    public static ConfigHistoryResponse Build(ClusterState state) => new(
    [
        .. (state.ConfigVersions ?? []).Select(static version => new ConfigVersionInfo(
            version.Version,
            version.UnixMs == 0 ? null : PythonTime.IsoFormat(version.UnixMs),
            version.By is { } by ? new(by.User, by.Login, by.Address, by.Reason) : null,
            ApiJson.ParseTree(version.Json))),
    ]);
}
