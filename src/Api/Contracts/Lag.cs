using System.Text.Json;
using System.Text.Json.Serialization;

namespace Patroni.Raft.Api.Contracts;

/// <summary>Replication lag in bytes. As in Patroni, an unknown lag is the text <c>unknown</c>.</summary>
public sealed record Lag(long? Bytes);

internal sealed class LagConverter : JsonConverter<Lag>
{
    public override Lag Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        new(reader.TokenType == JsonTokenType.String ? null : reader.GetInt64());

    public override void Write(Utf8JsonWriter writer, Lag value, JsonSerializerOptions options)
    {
        if (value.Bytes is { } bytes) writer.WriteNumberValue(bytes);
        else writer.WriteStringValue("unknown");
    }
}
