using System.Text.Json.Nodes;
using Patroni.Raft.UnitTests.Api.OpenApi;
using static Patroni.Raft.UnitTests.Manual.GeneratedMarkdown;

namespace Patroni.Raft.UnitTests.Manual;

/// <summary>The endpoint reference of docs/rest-api.md and docs/contributing/api.md, from the OpenAPI description.</summary>
internal static class EndpointReference
{
    private static readonly JsonObject Paths = OpenApiGenerator.Document()["paths"]!.AsObject();

    /// <summary>The page describes these in a table of its own.</summary>
    public static IEnumerable<string> HealthChecks =>
        Paths.Where(static path => path.Value!["options"] is not null).Select(static path => path.Key);

    /// <param name="isInternal">Whether to describe the routes of the agents and the console, or all other routes.</param>
    public static string Sections(bool isInternal) => string.Join('\n',
        from path in Paths.ExceptBy(HealthChecks, static path => path.Key)
        where (path.Key.Split('/')[1] is "raft" or "ui") == isInternal
        from method in path.Value!.AsObject()
        where method.Key != "head"
        select Section($"{method.Key.ToUpperInvariant()} {path.Key}", method.Value!));

    private static string Section(string request, JsonNode operation)
    {
        JsonNode? body = operation["requestBody"]?["content"]?["application/json"]?["schema"];
        string[] inputs =
        [
            .. from parameter in operation["parameters"]?.AsArray() ?? []
               where (string?)parameter!["in"] != "path" && (string?)parameter!["name"] != "Raft-Reason"
               select $"`{parameter!["name"]}` | {parameter!["in"]} | {Description(parameter)}",
            .. from key in body?["properties"]?.AsObject() ?? []
               select $"`{key.Key}` | body | {Description(key.Value)}",
        ];
        var responses = operation["responses"]!.AsObject().Where(static status => status.Key is not ("401" or "403"))
            .Where(static status => Description(status.Value) != "The request is invalid. The body gives the cause.")
            .OrderBy(static status => status.Key, StringComparer.Ordinal)
            .Select(static status => $"{status.Key} | {Description(status.Value)}").ToList();
        return $"### `{request}`\n\n{Cell($"{operation["summary"]} {operation["description"]}")}\n"
            + (inputs.Length > 0 ? "\n" + Table("Parameter | In | Description", inputs) : "")
            + (responses.Count > 1 ? "\n" + Table("Status | Meaning", responses) : "");
    }

    private static string Description(JsonNode? node) => Cell((string?)node?["description"]
        ?? (node?["enum"] is JsonArray values ? Code(values.Select(static value => $"{value}")) : $"{node?["format"] ?? node?["type"]}"));
}
