using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>Waits until the nodes of the profile are ready for the next change. Works with Patroni too.</summary>
/// <param name="nodes">The nodes that must be healthy.</param>
/// <param name="hurries">Whether checkpoints may shorten the wait for the copies of the logical slot.</param>
internal sealed class ProfileHealth(HarnessNode[] nodes, bool hurries)
{
    /// <summary>Returns the primary.</summary>
    public async Task<HarnessNode> WaitAsync(int seconds)
    {
        // Each round makes TLS and SCRAM logins, so it is less frequent than those of Wait.
        for (var watch = Stopwatch.StartNew(); ; await Task.Delay(400))
        {
            HarnessNode? primary = await ProductionProfile.FindPrimaryAsync(nodes);
            string? missing = primary is null ? "one primary" : await MissingAsync(primary);
            if (missing is null) return primary!;
            if (watch.Elapsed.TotalSeconds > seconds)
                throw new TimeoutException($"after {seconds} s still waiting for: {missing}");
        }
    }

    private async Task<string?> MissingAsync(HarnessNode primary)
    {
        if (await MissingReplicationAsync(primary) is { } missing) return missing;
        // A lost slot stays lost. The oracle judges that.
        if (!await ProductionProfile.HasSlotAsync(primary)) return null;
        foreach (HarnessNode node in nodes.Where(node => node != primary && node.IsVoter))
        {
            if (await HasReadyCopyAsync(node)) continue;
            // A slot advances only at a record of the running transactions, which is otherwise written every 15 s.
            if (hurries) await primary.TrySqlAsync("CHECKPOINT");
            return $"a ready copy of the logical slot on {node.Name}";
        }
        // A standby restarts for its copy.
        return await MissingReplicationAsync(primary);
    }

    private async Task<string?> MissingReplicationAsync(HarnessNode primary)
    {
        JsonArray members = (await primary.GetAsync("/cluster")).Json?["members"] as JsonArray ?? [];
        string timeline = (await primary.GetAsync("/patroni")).Json?["timeline"]?.ToString() ?? "";
        foreach (HarnessNode node in nodes.Where(node => node != primary))
        {
            JsonNode? member = members.FirstOrDefault(one => (string?)one!["name"] == node.Name);
            if ((string?)member?["state"] != "streaming" || member!["timeline"]?.ToString() != timeline
                || !await node.StreamsAsync(timeline))
                return $"{node.Name} to stream on timeline {timeline} and to pass /replica";
            if (node.IsVoter && (string?)member["role"] != "quorum_standby") return $"{node.Name} to be in the quorum";
        }
        return null;
    }

    private static async Task<bool> HasReadyCopyAsync(HarnessNode node) => (await node.GetAsync("/slots")).Json switch
    {
        { } json when json["slots"] is JsonArray slots =>
            slots.Any(static slot => (string?)slot!["name"] == ProductionProfile.Slot && (bool?)slot["ready"] == true),
        _ => false,
    };
}
