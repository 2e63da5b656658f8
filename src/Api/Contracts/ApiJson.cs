using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Api.Contracts;

/// <summary>
/// Reads and writes the records of the REST API. A record lists its keys in the order of the response. A null value is
/// left out, unless the key is marked <c>JsonIgnore(Condition = Never)</c>. A key that Patroni or a released agent may
/// omit needs a default value. Unknown keys are ignored.
/// </summary>
public static class ApiJson
{
    // An unexpected null must not turn a health check into an error.
    private static readonly ApiJsonContext Writing = new(
        new JsonSerializerOptions(ApiJsonContext.Default.Options) { RespectNullableAnnotations = false });

    /// <summary>Reads a record. Returns null if the text is not JSON or does not match the record.</summary>
    public static T? Read<T>(string json) where T : class
    {
        try
        {
            return JsonSerializer.Deserialize(json, TypeInfo<T>());
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException or FormatException)
        {
            return null;
        }
    }

    /// <summary>The response body for a record, with Patroni's spacing and escaping.</summary>
    public static byte[] ToBytes<T>(T value) => PythonJsonWriter.Format(JsonSerializer.SerializeToUtf8Bytes(value, Writer<T>()));

    /// <summary>The tree of a record.</summary>
    public static SettingValue ToTree<T>(T value) => SettingJson.Convert(JsonSerializer.SerializeToElement(value, Writer<T>()));

    /// <summary>The tree of a free-form JSON object, such as the configuration or the tags.</summary>
    internal static SettingMap ParseTree(string json) => (SettingMap)SettingJson.Convert(JsonElement.Parse(json));

    internal static JsonTypeInfo<T> TypeInfo<T>() => (JsonTypeInfo<T>)ApiJsonContext.Default.Options.GetTypeInfo(typeof(T));

    internal static JsonTypeInfo<T> Writer<T>() => (JsonTypeInfo<T>)Writing.Options.GetTypeInfo(typeof(T));
}
