using System.Text.Json;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Api.Contracts;

/// <summary>A free-form object. Keys keep their order, and numbers keep their digits.</summary>
internal sealed class TreeConverter : JsonConverter<SettingMap>
{
    public override SettingMap Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        SettingJson.Convert(JsonElement.ParseValue(ref reader)) as SettingMap ?? throw new JsonException();

    public override void Write(Utf8JsonWriter writer, SettingMap value, JsonSerializerOptions options) =>
        writer.WriteRawValue(SettingJson.Write(value), skipInputValidation: true);
}
