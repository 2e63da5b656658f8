using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Routing;

namespace Patroni.Raft.UnitTests.Api.OpenApi;

/// <summary>Generates the OpenAPI document from <see cref="RouteTable"/>. The product embeds the result, so it needs no reflection.</summary>
internal static class OpenApiGenerator
{
    private static readonly JsonSerializerOptions Compact = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
    private static readonly RouteResponse Unauthorized = new(401, "Credentials are missing or wrong.");
    private static readonly RouteResponse Forbidden = new(403, "The address is not allowed, or a client certificate is missing.");

    public static JsonObject Document()
    {
        var schemas = new ContractSchemas();
        var paths = new JsonObject();
        foreach (ApiRoute route in RouteTable.All)
        {
            JsonObject methods = (paths[route.Path.Replace("{**", "{")] ??= new JsonObject()).AsObject();
            foreach (string method in route.Methods) methods.Add(method.ToLowerInvariant(), Operation(route, method, schemas));
        }
        return Object(
            ("openapi", "3.0.3"),
            ("x-generated", "From RouteTable.cs and the records in Contracts. To update, run OpenApiTests with UPDATE_GOLDEN=1."),
            ("info", Object(
                ("title", "Patroni.Raft REST API"),
                ("version", StatusDocument.ProductVersion),
                ("description", "Compatible with Patroni 4.1; see docs/rest-api.md."))),
            ("paths", paths),
            ("components", Object(
                ("schemas", schemas.Components),
                ("securitySchemes", Object(
                    ("basic", Object(("type", "http"), ("scheme", "basic"))),
                    ("node", Object(("type", "apiKey"), ("in", "header"), ("name", "Raft-Signature"),
                        ("description", "Nonce, colon, HMAC-SHA256 of the request with a key from raft.password."))))))));
    }

    /// <summary>Indented JSON in which a short object stays on one line, so that a change gives a short diff.</summary>
    public static string Text(JsonNode node, string indent = "")
    {
        string line = node.ToJsonString(Compact), inner = indent + " ";
        if (line.Length <= 200 || node is JsonValue) return line;
        return node is JsonObject keys
            ? $"{{\n{string.Join(",\n", keys.Select(key => $"{inner}\"{key.Key}\": {Text(key.Value!, inner)}"))}\n{indent}}}"
            : $"[\n{string.Join(",\n", node.AsArray().Select(item => inner + Text(item!, inner)))}\n{indent}]";
    }

    /// <summary>An object without the keys whose value is null.</summary>
    public static JsonObject Object(params IEnumerable<(string Key, JsonNode? Value)> keys) =>
        new(keys.Where(static key => key.Value is not null).Select(static key => KeyValuePair.Create(key.Key, key.Value)));

    /// <summary>An array, or null if there are no items.</summary>
    public static JsonArray? List(IEnumerable<JsonNode?> items) => items.ToArray() is { Length: > 0 } all ? new(all) : null;

    private static JsonObject Operation(ApiRoute route, string method, ContractSchemas schemas)
    {
        (string[] schemes, RouteResponse[] refusals) = Security(route.Access);
        var responses = route.Responses.UnionBy(refusals, static response => response.Status).OrderBy(static response => response.Status)
            .Select(response => method is "HEAD" or "OPTIONS" ? response with { MediaType = null } : response);
        return Object(
            ("summary", route.Summary),
            ("description", route.Description),
            ("parameters", List(route.Parameters.Select(Parameter))),
            ("requestBody", route.Body is var (contract, isRequired)
                ? Object(("required", isRequired), ("content", Content("application/json", schemas.OfRequest(contract))))
                : null),
            ("responses", Object(responses.Select(response => ($"{response.Status}", (JsonNode?)Response(response, schemas))))),
            // The empty requirement stands for an agent that is configured without authentication.
            ("security", schemes.Length == 0 ? null : List([.. schemes.Select(static name => Object((name, new JsonArray()))), new JsonObject()])));
    }

    private static (string[] Schemes, RouteResponse[] Refusals) Security(RouteAccess access) => access switch
    {
        RouteAccess.Open => ([], []),
        RouteAccess.OpenOrOperator => (["basic", "node"], [Unauthorized]),
        RouteAccess.Operator or RouteAccess.Promise or RouteAccess.RaftGroup or RouteAccess.Administrator =>
            (["basic", "node"], [Unauthorized, Forbidden]),
        RouteAccess.Node => (["node"], [Unauthorized]),
        _ => throw new ArgumentOutOfRangeException(nameof(access)),
    };

    private static JsonObject Parameter(RouteParameter parameter) => Object(
        ("name", parameter.Name), ("in", parameter.In), ("required", parameter.In == "path"), ("description", parameter.Description),
        ("schema", parameter.IsNumber ? Object(("type", "integer"), ("minimum", 0)) : Object(("type", "string"))));

    private static JsonObject Response(RouteResponse response, ContractSchemas schemas) => Object(
        ("description", response.Description),
        ("headers", response.Header is { } header
            ? Object((header.Name, Object(("description", header.Description), ("schema", Object(("type", "string"))))))
            : null),
        ("content", response.MediaType is { } mediaType ? Content(mediaType, schemas.Of(response.Contract ?? typeof(string))) : null));

    private static JsonObject Content(string mediaType, JsonObject schema) => Object((mediaType, Object(("schema", schema))));
}
