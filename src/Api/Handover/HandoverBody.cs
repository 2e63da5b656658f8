using System.Text.Json;
using Patroni.Raft.Api.Http;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Handover;

/// <summary>The fields of <c>POST /switchover</c> and <c>POST /failover</c>; empty texts and null count as absent, as in Patroni.</summary>
/// <param name="Leader">From whom.</param>
/// <param name="Candidate">To whom.</param>
/// <param name="ScheduledAt">When, as sent.</param>
/// <param name="Unknown">The first field that nobody knows, or null. It is refused where Patroni would begin: a misspelt candidate would move leadership to
/// somebody else.</param>
/// <param name="Site">To which site, when no candidate is named (Patroni 4.2).</param>
internal sealed record HandoverBody(NodeName? Leader, NodeName? Candidate, string? ScheduledAt, string? Unknown = null, string? Site = null)
{
    /// <summary>Whether a failover may go to a node that misses acknowledged commits.</summary>
    public bool AcceptsDataLoss { get; init; }

    /// <summary>Reads the fields, or says which known one has the wrong type.</summary>
    public static (HandoverBody? Body, string? Refusal) Read(JsonElement root)
    {
        bool acceptsDataLoss = false;
        string? leader = null, primary = null, candidate = null, member = null, scheduledAt = null, site = null, unknown = null;
        foreach (JsonProperty field in root.EnumerateObject())
        {
            if (field.Name == "accept_data_loss")
            {
                if (field.Value.ValueKind is not (JsonValueKind.True or JsonValueKind.False))
                    return (null, $"accept_data_loss must be true or false, not {RequestBody.Describe(field.Value)}.");
                acceptsDataLoss = field.Value.GetBoolean();
                continue;
            }
            if (field.Name is not ("leader" or "primary" or "candidate" or "member" or "site" or "scheduled_at"))
            {
                unknown ??= field.Name;
                continue;
            }
            string? text = field.Value.ValueKind == JsonValueKind.Null ? null : field.Value.ValueKind == JsonValueKind.String ? field.Value.GetString() : null;
            if (field.Value.ValueKind is not (JsonValueKind.String or JsonValueKind.Null))
                return (null, $"{field.Name} must be text, not {RequestBody.Describe(field.Value)}.");
            if (text?.Length == 0) text = null;
            switch (field.Name)
            {
                case "leader": leader = text; break;
                case "primary": primary = text; break;
                case "candidate": candidate = text; break;
                case "member": member = text; break;
                case "site": site = text; break;
                default: scheduledAt = text; break;
            }
        }
        return (new(Name(leader ?? primary), Name(candidate ?? member), scheduledAt, unknown, site) { AcceptsDataLoss = acceptsDataLoss }, null);
    }

    private static NodeName? Name(string? text) => text is null ? null : new(text);
}
