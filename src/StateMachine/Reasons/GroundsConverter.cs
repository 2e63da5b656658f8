using System.Text.Json;
using System.Text.Json.Serialization;

namespace Patroni.Raft.StateMachine.Reasons;

/// <summary>
/// JSON form of <see cref="Grounds"/> in the replicated state: an array of the code and its values; a text alone is one that was given, or that a version wrote
/// which kept sentences.
/// </summary>
public class GroundsConverter : JsonConverter<Grounds>
{
    /// <inheritdoc/>
    public override Grounds Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        if (reader.TokenType == JsonTokenType.String) return reader.GetString() is { Length: > 0 } text ? Grounds.Said(text) : Grounds.None;
        if (reader.TokenType != JsonTokenType.StartArray) throw new JsonException("A reason is a text or a list.");
        List<string> parts = [];
        while (reader.Read() && reader.TokenType == JsonTokenType.String) parts.Add(reader.GetString()!);
        return reader.TokenType == JsonTokenType.EndArray && parts is [{ Length: > 0 } code, .. var values]
            ? new(code, [.. values])
            : throw new JsonException("A reason's list begins with a code and holds texts only.");
    }

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, Grounds value, JsonSerializerOptions options)
    {
        if (value.Code.Length == 0)
        {
            writer.WriteStringValue(value.Values[0]);
            return;
        }
        writer.WriteStartArray();
        writer.WriteStringValue(value.Code);
        foreach (string part in value.Values) writer.WriteStringValue(part);
        writer.WriteEndArray();
    }
}

/// <summary>The same in what people read: the sentence.</summary>
public sealed class ToldGroundsConverter : GroundsConverter
{
    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, Grounds value, JsonSerializerOptions options) => writer.WriteStringValue(value.Sentence);
}
