using System.Globalization;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Restoring;

/// <summary>Reads from <c>GET /history</c> when the cluster left each of its earlier timelines.</summary>
internal static class TimelineEnds
{
    public static async Task<IReadOnlyDictionary<TimelineId, DateTimeOffset>> ReadAsync(ClusterClient cluster, CancellationToken cancellation)
    {
        var answer = await cluster.Api.GetAsync("/history", cancellation);
        if (answer.Json is not SettingList rows || !answer.IsSuccess)
        {
            throw answer.Unexpected();
        }

        var ends = new Dictionary<TimelineId, DateTimeOffset>();
        foreach (var row in rows.Items.OfType<SettingList>())
        {
            if (row.Items is [var left, _, _, var time, ..] && SettingReader.Integer(left) is { } timeline
                && DateTimeOffset.TryParse(SettingReader.Text(time), CultureInfo.InvariantCulture, out var end))
            {
                ends[new((uint)timeline)] = end;
            }
        }

        return ends;
    }
}
