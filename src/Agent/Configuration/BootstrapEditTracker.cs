using System.Text.Json;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Finds the edits of <c>bootstrap.dcs</c> that a reload has brought, and that the dynamic configuration lacks. A mere difference
/// between the two is normal after <c>edit-config</c>, so only changes of the file count. Not thread-safe.
/// </summary>
internal sealed class BootstrapEditTracker
{
    private const int NamedKeys = 5;
    private string? accepted;
    private (string Written, string InForce, MemberProblem? Problem) known = ("", "", null);

    /// <summary>The problem, or null. It names no value, because values can be secrets.</summary>
    /// <param name="written">The JSON of <c>bootstrap.dcs</c>.</param>
    /// <param name="inForce">The JSON of the dynamic configuration; null before the bootstrap, when an edit still has an effect.</param>
    public MemberProblem? Observe(string written, string? inForce)
    {
        if (inForce is null || accepted is null) accepted = written;
        if (inForce is null || written == accepted) return null;
        if (written == known.Written && inForce == known.InForce) return known.Problem;
        string[] keys = [.. Ignored("", JsonElement.Parse(written), JsonElement.Parse(accepted), JsonElement.Parse(inForce))];
        if (keys.Length == 0) accepted = written;
        string names = string.Join(", ", keys.Take(NamedKeys)) + (keys.Length > NamedKeys ? $" and {keys.Length - NamedKeys} more" : "");
        known = (written, inForce, keys.Length == 0 ? null : new(ProblemCodes.BootstrapEdited,
            $"the edit of {names} in bootstrap.dcs has no effect on a cluster that exists; make the change with "
                + "'patroni-raft edit-config', or undo the edit and reload"));
        return known.Problem;
    }

    private static IEnumerable<string> Ignored(string path, JsonElement written, JsonElement before, JsonElement inForce) =>
        written.ValueKind == JsonValueKind.Object
            ? written.EnumerateObject().SelectMany(key =>
                Ignored(path.Length == 0 ? key.Name : $"{path}.{key.Name}", key.Value, Child(before, key.Name), Child(inForce, key.Name)))
            : TextOf(written) == TextOf(before) || TextOf(written) == TextOf(inForce) ? [] : [path];

    private static JsonElement Child(JsonElement parent, string name) =>
        parent.ValueKind == JsonValueKind.Object && parent.TryGetProperty(name, out JsonElement child) ? child : default;

    /// <summary>YAML and <c>edit-config</c> can give one value different types.</summary>
    private static string TextOf(JsonElement value) => value.ValueKind switch
    {
        JsonValueKind.Array => string.Join('\n', value.EnumerateArray().Select(TextOf)),
        JsonValueKind.True => "on",
        JsonValueKind.False => "off",
        _ => value.ToString(),
    };
}
