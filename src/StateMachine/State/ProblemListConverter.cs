using System.Text.Json;
using System.Text.Json.Serialization;

namespace Patroni.Raft.StateMachine.State;

/// <summary>A <see cref="ProblemList"/> is a plain array in JSON.</summary>
public sealed class ProblemListConverter : JsonConverter<ProblemList>
{
    /// <inheritdoc/>
    public override ProblemList Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        new(JsonSerializer.Deserialize(ref reader, StateJson.Default.ImmutableArrayMemberProblem));

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, ProblemList value, JsonSerializerOptions options) =>
        JsonSerializer.Serialize(writer, value.Items, StateJson.Default.ImmutableArrayMemberProblem);
}
