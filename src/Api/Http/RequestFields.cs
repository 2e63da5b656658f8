using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.AspNetCore.Http;
using Patroni.Raft.Api.Contracts;

namespace Patroni.Raft.Api.Http;

/// <summary>Reads a request record whose keys are texts, booleans, integers and lists of texts. Required keys are texts.</summary>
internal static class RequestFields
{
    /// <summary>Reads the body, or responds with 400 and returns null.</summary>
    public static async Task<T?> ReadAsync<T>(HttpContext context) where T : class, IApiRequest
    {
        JsonTypeInfo<T> type = ApiJson.TypeInfo<T>();
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: !type.Properties.Any(IsRequired));
        if ((json.Refusal ?? Problem(json.Root, type)) is { } refusal)
        {
            await Reply.Text(context, 400, refusal);
            return null;
        }
        // Released versions treat an optional text or boolean of another type as absent.
        var usable = new JsonObject();
        foreach (JsonPropertyInfo key in type.Properties)
        {
            if (!json.Root.TryGetProperty(key.Name, out JsonElement field)) continue;
            if (Fits(key, field))
                usable[key.Name] = field.ValueKind == JsonValueKind.Array ? JsonArray.Create(field) : JsonValue.Create(field);
        }
        return usable.Deserialize(type);
    }

    /// <summary>Reads a body that also has other types. Any mismatch is answered with 400.</summary>
    public static async Task<T?> ReadTypedAsync<T>(HttpContext context) where T : class, IApiRequest
    {
        JsonBody json = await RequestBody.ReadObjectAsync(context, optional: false);
        if (json.Refusal is null && ApiJson.Read<T>(json.Root.GetRawText()) is { } request) return request;
        await Reply.Text(context, 400, json.Refusal
            ?? $"A field is missing, unknown or of the wrong type. The fields are {string.Join(", ", ApiJson.TypeInfo<T>().Properties.Select(static key => key.Name))}.");
        return null;
    }

    private static bool IsRequired(JsonPropertyInfo key) => key.AssociatedParameter is { HasDefaultValue: false };

    private static bool Fits(JsonPropertyInfo key, JsonElement field) =>
        key.PropertyType == typeof(string) ? field.ValueKind == JsonValueKind.String
        : key.PropertyType == typeof(bool?) ? field.ValueKind is JsonValueKind.True or JsonValueKind.False
        : key.PropertyType == typeof(int?) ? field.ValueKind == JsonValueKind.Number && field.TryGetInt32(out _)
        : key.PropertyType == typeof(IReadOnlyList<string>)
            ? field.ValueKind == JsonValueKind.Array && field.EnumerateArray().All(static item => item.ValueKind == JsonValueKind.String)
        : throw new NotSupportedException($"The key {key.Name} needs {nameof(ReadTypedAsync)}.");

    private static string? Problem(JsonElement body, JsonTypeInfo type)
    {
        foreach (string name in type.Properties.Where(IsRequired).Select(static key => key.Name))
        {
            if (!body.TryGetProperty(name, out JsonElement field)) return $"{name} is missing.";
            if (field.ValueKind != JsonValueKind.String) return $"{name} must be text, not {RequestBody.Describe(field)}.";
            if (field.ValueEquals("")) return $"{name} is empty.";
        }
        foreach (JsonPropertyInfo key in type.Properties.Where(static key => key.PropertyType == typeof(int?)))
        {
            if (!body.TryGetProperty(key.Name, out JsonElement field) || field.ValueKind == JsonValueKind.Null) continue;
            if (!Fits(key, field)) return $"{key.Name} must be a 32-bit integer.";
        }
        if (type.UnmappedMemberHandling != JsonUnmappedMemberHandling.Disallow) return null;
        foreach (JsonProperty field in body.EnumerateObject())
            if (!type.Properties.Any(key => key.Name == field.Name)) return $"Unknown field '{field.Name}'.";
        return null;
    }
}
