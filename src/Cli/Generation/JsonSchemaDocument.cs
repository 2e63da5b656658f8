using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Generation;

/// <summary>
/// The settings as JSON Schema (draft 7), for editors and programs that write them: made from the same tables as every check. It accepts each spelling that
/// this program accepts. Required keys are not demanded, because the environment or a shared section may hold them: <c>--validate-config</c> sees all of that.
/// </summary>
internal static class JsonSchemaDocument
{
    private const string Boolean = "^([Oo][Nn]|[Oo][Ff][Ff]|[Tt][Rr][Uu][Ee]|[Ff][Aa][Ll][Ss][Ee]|[Yy][Ee][Ss]|[Nn][Oo]|0|1)$";
    private const string Number = @"^\s*[+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)([eE][+-]?[0-9]{1,2})?\s*";

    /// <summary>What a node's configuration file may hold; also one with <c>nodes</c>.</summary>
    public static string OfNode() =>
        Text("Configuration of a node of patroni-raft (patroni.yml)", LocalConfigurationSchema.Root, SettingPlaces.Local, hasNodes: true);

    /// <summary>What the dynamic configuration may hold: <c>PATCH /config</c>, <c>edit-config</c>, <c>bootstrap.dcs</c>.</summary>
    public static string OfCluster() =>
        Text("Dynamic configuration of a cluster of patroni-raft", DynamicConfigurationSchema.Root, SettingPlaces.Dynamic, hasNodes: false);

    private static string Text(string title, SettingSchema root, SettingPlaces place, bool hasNodes)
    {
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer, new() { Indented = true, NewLine = "\n", Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
        {
            writer.WriteStartObject();
            writer.WriteString("$schema", "http://json-schema.org/draft-07/schema#");
            writer.WriteString("title", title);
            writer.WriteString("type", "object");
            if (hasNodes)
            {
                writer.WriteStartObject("patternProperties");
                writer.WriteBoolean("^x-", true);
                writer.WriteEndObject();
            }

            WriteKeys(writer, root, place, hasNodes);
            writer.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.ToArray()) + "\n";
    }

    private static void Write(Utf8JsonWriter writer, SettingSchema setting, SettingPlaces place)
    {
        writer.WriteStartObject();
        WriteDescription(writer, setting);
        switch (setting.Type)
        {
            case SettingType.Boolean:
                Types(writer, "boolean", "string", "integer", "null");
                writer.WriteString("pattern", Boolean);
                Range(writer, 0, 1);
                break;
            case SettingType.Integer:
                Types(writer, "integer", "string", "null");
                writer.WriteString("pattern", @"^\s*([+-]?[0-9]+|0[xX][0-9a-fA-F]+)\s*$");
                Range(writer, setting.Min, setting.Max);
                break;
            case SettingType.Duration:
                Types(writer, "number", "string", "null");
                writer.WriteString("pattern", Number + @"(us|ms|s|min|h|d)?\s*$");
                Range(writer, setting.Min / 1000m, setting.Max / 1000m);
                break;
            case SettingType.Bytes:
                Types(writer, "number", "string", "null");
                writer.WriteString("pattern", Number + @"(B|kB|MB|GB|TB)?\s*$");
                Range(writer, setting.Min, setting.Max);
                break;
            case SettingType.Choice or SettingType.BooleanOrChoice:
                WriteChoice(writer, setting);
                break;
            case SettingType.Text or SettingType.Secret:
                Types(writer, "string", "number", "null");
                break;
            case SettingType.HostPort:
                Types(writer, "string", "null");
                writer.WriteString("pattern", @":[0-9]{1,5}\s*$");
                break;
            case SettingType.HostOptionalPort or SettingType.Listen:
                Types(writer, "string", "number", "null");
                break;
            case SettingType.Scalar:
                Types(writer, "string", "number", "boolean", "null");
                break;
            case SettingType.TextList:
                Types(writer, "array", "string", "number", "boolean", "null");
                Items(writer, "string", "number", "boolean");
                break;
            case SettingType.OptionList:
                Types(writer, "array", "object", "null");
                Items(writer, "string", "number", "boolean", "object");
                break;
            case SettingType.List:
                Types(writer, "array", "null");
                writer.WritePropertyName("items");
                Write(writer, setting.Item!, place);
                break;
            case SettingType.Map:
                Types(writer, setting.ScalarToo ? ["object", "string", "number", "boolean", "null"] : ["object", "null"]);
                WriteKeys(writer, setting, setting.PlacesBelow ?? place, hasNodes: false);
                break;
        }

        writer.WriteEndObject();
    }

    private static void WriteKeys(Utf8JsonWriter writer, SettingSchema map, SettingPlaces place, bool hasNodes)
    {
        writer.WriteStartObject("properties");
        // What is not in this version is refused by name, and so unknown here.
        foreach (var child in map.Children.Where(child => child.Places.HasFlag(place) && child.ImplementedFrom is not null))
        {
            writer.WritePropertyName(child.Key);
            Write(writer, child, place);
        }

        if (hasNodes)
        {
            writer.WriteStartObject("nodes");
            writer.WriteString("description",
                "In a file for the whole cluster: the settings of each node, by node name. --name selects a node.");
            writer.WriteString("type", "object");
            writer.WriteStartObject("additionalProperties");
            writer.WriteString("$ref", "#");
            writer.WriteEndObject();
            writer.WriteEndObject();
        }

        writer.WriteEndObject();
        writer.WritePropertyName("additionalProperties");
        if (map.UserKeys is { } own)
        {
            Write(writer, own, place);
        }
        else if (map.CommandSections is { } section)
        {
            // A section of the user's own is told from a misspelt key by its command.
            writer.WriteStartObject();
            writer.WriteStartArray("required");
            writer.WriteStringValue("command");
            writer.WriteEndArray();
            writer.WriteStartArray("allOf");
            Write(writer, section, place);
            writer.WriteEndArray();
            writer.WriteEndObject();
        }
        else
        {
            writer.WriteBooleanValue(false);
        }
    }

    private static void WriteDescription(Utf8JsonWriter writer, SettingSchema setting)
    {
        var text = setting.Description;
        if (setting.Default.Length > 0) text += $" Default: {setting.Default}.";
        if (setting.NoEffect.Length > 0) text += $" Accepted without effect: {setting.NoEffect}.";
        writer.WriteString("description", text);
        if (setting.Description.StartsWith("Older spelling", StringComparison.Ordinal)) writer.WriteBoolean("deprecated", true);
    }

    /// <summary>The words for those who complete by them, and any case of them for those who check.</summary>
    private static void WriteChoice(Utf8JsonWriter writer, SettingSchema setting)
    {
        writer.WriteStartArray("anyOf");
        writer.WriteStartObject();
        writer.WriteStartArray("enum");
        foreach (var value in setting.Values) writer.WriteStringValue(value);
        if (setting.Type == SettingType.BooleanOrChoice)
        {
            writer.WriteBooleanValue(true);
            writer.WriteBooleanValue(false);
        }

        writer.WriteNullValue();
        writer.WriteEndArray();
        writer.WriteEndObject();
        writer.WriteStartObject();
        writer.WriteString("type", "string");
        var words = string.Join('|',
            setting.Values.Select(
                static value =>
                    string.Concat(value.Select(static c => char.IsAsciiLetter(c) ? $"[{char.ToUpperInvariant(c)}{char.ToLowerInvariant(c)}]" : c.ToString()))));
        writer.WriteString("pattern", setting.Type == SettingType.BooleanOrChoice ? $"^({words})$|{Boolean}" : $"^({words})$");
        writer.WriteEndObject();
        if (setting.Type == SettingType.BooleanOrChoice)
        {
            writer.WriteStartObject();
            writer.WriteString("type", "integer");
            Range(writer, 0, 1);
            writer.WriteEndObject();
        }

        writer.WriteEndArray();
    }

    private static void Types(Utf8JsonWriter writer, params ReadOnlySpan<string> types)
    {
        writer.WriteStartArray("type");
        foreach (var type in types) writer.WriteStringValue(type);
        writer.WriteEndArray();
    }

    private static void Items(Utf8JsonWriter writer, params ReadOnlySpan<string> types)
    {
        writer.WriteStartObject("items");
        Types(writer, types);
        // An option with its value; of other types this says nothing.
        writer.WriteNumber("maxProperties", 1);
        writer.WriteEndObject();
    }

    private static void Range(Utf8JsonWriter writer, decimal? min, decimal? max)
    {
        if (min is { } smallest) writer.WriteNumber("minimum", smallest);
        if (max is { } largest) writer.WriteNumber("maximum", largest);
    }
}
