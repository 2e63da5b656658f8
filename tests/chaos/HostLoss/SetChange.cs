using System.Text.Json.Nodes;

namespace Patroni.Raft.ChaosTests.HostLoss;

/// <summary>A recorded change of the synchronous set.</summary>
/// <param name="Leader">The primary.</param>
/// <param name="Protects">Whether a standby can be elected after the change.</param>
/// <param name="Left">The standbys that have left.</param>
internal sealed record SetChange(string Leader, bool Protects, string[] Left)
{
    public static SetChange Of(RecordedEvent recorded)
    {
        JsonNode set = recorded.Fields["sync"]!;
        return new((string)set["leader"]!, set["standbys"]!.AsArray().Count > (int)set["quorum"]!,
            [.. (recorded.Fields["left"]?.AsArray() ?? []).Select(static one => (string)one!["node"]!)]);
    }

    public override string ToString() => $"{Leader} {(Protects ? "drops" : "commits without")} {string.Join(" and ", Left)}";
}
