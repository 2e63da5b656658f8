using System.Globalization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Client;

/// <summary>Converts a timestamp from a node to the format of <see cref="TimeText"/>. Other text is kept.</summary>
internal static class ApiTime
{
    public static string Text(string? text) =>
        DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out var time) ? TimeText.Utc(time) : text ?? "";
}
