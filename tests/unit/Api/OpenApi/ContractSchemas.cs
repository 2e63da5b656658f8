using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.UnitTests.Api.OpenApi.OpenApiGenerator;

namespace Patroni.Raft.UnitTests.Api.OpenApi;

/// <summary>
/// OpenAPI 3.0 schemas of the contract records, from the serializer's own metadata. JsonSchemaExporter is not used,
/// because it writes a later dialect, and cannot tell an omitted key from a null value.
/// </summary>
internal sealed class ContractSchemas
{
    /// <summary>The schemas of the response records, by name.</summary>
    public JsonObject Components { get; } = [];

    public JsonObject OfRequest(Type type) => type == typeof(SettingMap) ? Of(type) : Record(Info(type), isRequest: true);

    public JsonObject Of(Type type, bool isRequest = false)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (type == typeof(string)) return Plain("string");
        if (type == typeof(bool)) return Plain("boolean");
        if (type == typeof(decimal)) return Plain("number");
        if (type == typeof(int) || type == typeof(uint) || type == typeof(long) || type == typeof(ulong)) return Plain("integer");
        if (type == typeof(SettingMap) || type == typeof(JsonElement)) return Plain("object");
        if (type == typeof(Lag)) return Either("integer", "string");
        if (type == typeof(HistoryRow)) return Object(("type", "array"), ("items", new JsonObject()));
        if (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(NullOr<>)) return OrNull(Of(type.GenericTypeArguments[0]));
        JsonTypeInfo info = Info(type);
        switch (info.Kind)
        {
            case JsonTypeInfoKind.Enumerable: return Object(("type", "array"), ("items", Of(info.ElementType!, isRequest)));
            case JsonTypeInfoKind.Dictionary: return Object(("type", "object"), ("additionalProperties", Of(info.ElementType!, isRequest)));
            case JsonTypeInfoKind.Object when isRequest: return Record(info, isRequest);
            case JsonTypeInfoKind.Object:
                string name = type.Name.Replace("Response", "");
                if (!Components.ContainsKey(name)) Components[name] = Record(info, isRequest);
                return Object(("$ref", $"#/components/schemas/{name}"));
            default: throw new NotSupportedException($"{type} has no schema. Add the type to {nameof(ContractSchemas)}.");
        }
    }

    private JsonObject Record(JsonTypeInfo info, bool isRequest)
    {
        JsonPropertyInfo[] keys = [.. info.Properties.Where(static key => !key.IsExtensionData && key.Get is not null)];
        bool IsRequired(JsonPropertyInfo key) => isRequest
            ? key.AssociatedParameter is { HasDefaultValue: false }
            : !key.IsGetNullable || WritesNull(key) || Doc(key).IsAlwaysSent;
        return Object(
            ("type", "object"),
            ("properties", Object(keys.Select(key => (key.Name, (JsonNode?)Key(key, isRequest))))),
            ("required", List(keys.Where(IsRequired).Select(static key => (JsonNode)key.Name))),
            ("additionalProperties", info.UnmappedMemberHandling == JsonUnmappedMemberHandling.Disallow ? false : null));
    }

    private JsonObject Key(JsonPropertyInfo key, bool isRequest)
    {
        DocAttribute doc = Doc(key);
        JsonObject schema = doc.AcceptsNumber ? Either("number", "string") : Of(key.PropertyType, isRequest);
        // OpenAPI 3.0 ignores every key beside a reference.
        if (schema.ContainsKey("$ref") && !WritesNull(key) && doc.Description is not null)
            schema = Object(("type", "object"), ("allOf", new JsonArray(schema)));
        if (WritesNull(key)) schema = OrNull(schema);
        if (doc.Format is { } format) schema["format"] = format;
        if (doc.Values is { } values) schema["enum"] = List(values.Select(static value => (JsonNode)value));
        if (doc.Range is [var minimum, var maximum]) (schema["minimum"], schema["maximum"]) = (minimum, maximum);
        if (doc.Description is { } description) schema["description"] = description;
        return schema;
    }

    private static JsonTypeInfo Info(Type type) => ApiJsonContext.Default.Options.GetTypeInfo(type);

    private static DocAttribute Doc(JsonPropertyInfo key) =>
        key.AssociatedParameter?.AttributeProvider?.GetCustomAttributes(false).OfType<DocAttribute>().SingleOrDefault() ?? new();

    public static bool WritesNull(JsonPropertyInfo key) =>
        key.AttributeProvider!.GetCustomAttributes(false).Any(static one => one is JsonIgnoreAttribute { Condition: JsonIgnoreCondition.Never });

    private static JsonObject Plain(string type) => Object(("type", type));

    private static JsonObject Either(string first, string second) => Object(("oneOf", new JsonArray(Plain(first), Plain(second))));

    /// <summary>In OpenAPI 3.0, <c>nullable</c> only extends the type beside it. A referenced schema would still refuse null.</summary>
    private JsonObject OrNull(JsonObject schema)
    {
        if ((string?)schema["$ref"] is { } reference) schema = Components[reference.Split('/')[^1]]!.DeepClone().AsObject();
        schema["nullable"] = true;
        return schema;
    }
}
