using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>Reads what the members report in an answer to <c>GET /cluster</c>.</summary>
internal static class MemberReports
{
    /// <summary>A problem is "MEMBER CODE: MESSAGE", and a check without a result is "MEMBER not_checked CODE: MESSAGE".</summary>
    public static IEnumerable<string> In(JsonNode cluster)
    {
        foreach (JsonNode? member in cluster["members"]!.AsArray())
        {
            foreach (JsonNode? problem in member!["raft"]?["problems"]?.AsArray() ?? [])
                yield return $"{member["name"]} {problem!["code"]}: {problem["message"]}";
        }
        foreach (JsonNode? condition in cluster["raft"]?["conditions"]?.AsArray() ?? [])
        {
            if ((string?)condition!["status"] == "not_checked")
                yield return $"{string.Join(',', condition["members"]!.AsArray())} not_checked {condition["code"]}: {condition["message"]}";
            else if ((string?)condition["source"] == "cluster" && condition["members"] is JsonArray and [var name])
                yield return $"{name} {condition["code"]}: {condition["message"]}";
        }
    }
}
