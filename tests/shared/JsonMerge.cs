using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

internal static class JsonMerge
{
    /// <summary>Changes a document: objects are merged, and all other values are replaced.</summary>
    public static void Merge(this JsonNode into, JsonNode from)
    {
        foreach ((string key, JsonNode? value) in from.AsObject())
        {
            if (into[key] is JsonObject section && value is JsonObject more) section.Merge(more);
            else into[key] = value?.DeepClone();
        }
    }
}
