using System.Text.Json;
using System.Text.Json.Serialization;

namespace Patroni.Raft.Api.Contracts;

/// <summary>A key that can be absent (no instance), JSON null (an instance without a value), or set.</summary>
public sealed record NullOr<T>(T? Value);

internal sealed class NullOrConverter<T> : JsonConverter<NullOr<T>>
{
    public override bool HandleNull => true;

    public override NullOr<T> Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        new(JsonSerializer.Deserialize(ref reader, ApiJson.TypeInfo<T>()));

    public override void Write(Utf8JsonWriter writer, NullOr<T> value, JsonSerializerOptions options) =>
        JsonSerializer.Serialize(writer, value.Value!, ApiJson.Writer<T>());
}
