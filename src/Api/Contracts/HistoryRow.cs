using System.Text.Json;
using System.Text.Json.Serialization;

namespace Patroni.Raft.Api.Contracts;

/// <summary>A row of <c>GET /history</c>. As in Patroni, the row is an array, which ends early if the time is unknown.</summary>
public sealed record HistoryRow(long Timeline, ulong Lsn, string? Reason, string? Time, string? NewLeader);

internal sealed class HistoryRowConverter : JsonConverter<HistoryRow>
{
    public override HistoryRow Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        JsonElement row = JsonElement.ParseValue(ref reader);
        if (row.ValueKind != JsonValueKind.Array || row.GetArrayLength() < 2) throw new JsonException();
        string? Text(int column) => column < row.GetArrayLength() ? row[column].GetString() : null;
        return new(row[0].GetInt64(), row[1].GetUInt64(), Text(2), Text(3), Text(4));
    }

    public override void Write(Utf8JsonWriter writer, HistoryRow value, JsonSerializerOptions options)
    {
        writer.WriteStartArray();
        writer.WriteNumberValue(value.Timeline);
        writer.WriteNumberValue(value.Lsn);
        writer.WriteStringValue(value.Reason);
        if (value.Time is not null)
        {
            writer.WriteStringValue(value.Time);
            writer.WriteStringValue(value.NewLeader);
        }
        writer.WriteEndArray();
    }
}
