using System.Text.Json;
using System.Text.Json.Serialization;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>Refuses a time without a UTC offset, which every Raft leader would read in its own time zone.</summary>
internal sealed class TimeWithOffsetConverter : JsonConverter<DateTimeOffset>
{
    public override DateTimeOffset Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.GetString() is [.., 'Z'] or [.., '+' or '-', _, _, ':', _, _] ? reader.GetDateTimeOffset() : throw new JsonException();

    public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options) => writer.WriteStringValue(value);
}
