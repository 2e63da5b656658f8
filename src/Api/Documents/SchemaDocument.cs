using System.Text.Json;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Api.Documents;

/// <summary>
/// <c>GET /config/schema</c>: what the dynamic configuration may hold, from the schema that it is checked by. Older spellings and what is refused by name are
/// left out.
/// </summary>
internal static class SchemaDocument
{
    public static byte[] Build()
    {
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer, new() { Indented = true, NewLine = "\n" })) Write(writer, DynamicConfigurationSchema.Root);
        return buffer.ToArray();
    }

    private static void Write(Utf8JsonWriter writer, SettingSchema setting)
    {
        writer.WriteStartObject();
        writer.WriteString("type", JsonNamingPolicy.SnakeCaseLower.ConvertName(setting.Type.ToString()));
        writer.WriteString("description", setting.Description);
        if (setting.Default.Length > 0) writer.WriteString("default", setting.Default);
        // Of times in milliseconds, of sizes in bytes.
        if (setting.Min is { } min) writer.WriteNumber("min", min);
        if (setting.Max is { } max) writer.WriteNumber("max", max);
        if (!setting.Values.IsEmpty)
        {
            writer.WriteStartArray("values");
            foreach (string value in setting.Values) writer.WriteStringValue(value);
            writer.WriteEndArray();
        }
        if (setting.NoEffect.Length > 0) writer.WriteString("no_effect", setting.NoEffect);
        if (setting.UserKeys is { } further)
        {
            writer.WritePropertyName("further_keys");
            Write(writer, further);
        }
        if (!setting.Children.IsEmpty)
        {
            writer.WriteStartObject("keys");
            foreach (SettingSchema child in setting.Children.Where(IsOffered))
            {
                writer.WritePropertyName(child.Key);
                Write(writer, child);
            }
            writer.WriteEndObject();
        }
        writer.WriteEndObject();
    }

    private static bool IsOffered(SettingSchema setting) =>
        setting.Places.HasFlag(SettingPlaces.Dynamic) && setting.ImplementedFrom is not null
        && !setting.Description.StartsWith("Older spelling", StringComparison.Ordinal);
}
