using System.Text.Json;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary><c>GET /config/history</c> (ours): the dynamic configurations that were in force, oldest first, and who changed them.</summary>
internal static class ConfigHistoryDocument
{
    public static void Write(PythonJsonWriter writer, ClusterState state)
    {
        writer.BeginObject();
        writer.Key("versions").BeginArray();
        foreach (ConfigVersion version in state.ConfigVersions ?? [])
        {
            writer.BeginObject();
            writer.Key("version").Number(version.Version);
            writer.Key("time").Text(version.UnixMs == 0 ? null : PythonTime.IsoFormat(version.UnixMs));
            writer.Key("by");
            if (version.By is { } by) writer.Raw(JsonSerializer.SerializeToUtf8Bytes(by, StateJson.Default.Requester));
            else writer.Null();
            writer.Key("config").Raw(version.Json);
            writer.EndObject();
        }
        writer.EndArray();
        writer.EndObject();
    }
}
