using System.Net.Sockets;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Failsafe;

/// <summary>
/// Sends the questions of failsafe mode to the other nodes' REST APIs: <c>POST /failsafe</c> as Patroni sends it, with our epoch under <c>raft</c>.
/// </summary>
public sealed partial class FailsafeClient(ConfigurationStore configuration, RequestKey? key, ILogger logger) : IDisposable
{
    /// <summary>The header of an answer that holds a standby's timeline and the position at which it would resume streaming.</summary>
    public const string PositionHeader = "raft-resume";

    private const string StatusPath = "/patroni";
    private readonly PeerApi api = new(configuration, key);

    /// <summary>Asks everybody at once; true when every member said yes.</summary>
    /// <param name="round">Whom and what.</param>
    /// <param name="connectUrl">Where this primary's PostgreSQL is reached.</param>
    /// <param name="slots">Positions of its replication slots, and its own.</param>
    /// <param name="located">Receives the position of each standby that says yes. It is called concurrently.</param>
    /// <param name="cancellation">Gives up.</param>
    public async Task<bool> AskAsync(FailsafeRound round, string connectUrl, IReadOnlyList<SlotPosition> slots,
        Action<(NodeName, TimelineId, Lsn)> located, CancellationToken cancellation)
    {
        NodeConfiguration node = configuration.Current;
        byte[] body = Body(round.Question, connectUrl, $"{node.RestApi.Url}{StatusPath}", slots);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(TimeSpan.FromMilliseconds(round.TimeoutMs));
        Task<bool> AskOne((NodeName Name, string ApiUrl) member) => AskAsync(member.Name, member.ApiUrl, body, located, limit.Token);
        // The others' answers decide nothing, and a dead one must not cost time.
        Task<bool[]> others = Task.WhenAll(round.Others.Select(AskOne));
        bool[] answers = await Task.WhenAll(round.Members.Select(AskOne));
        bool all = answers.All(static yes => yes);
        await Task.WhenAny(others, Task.Delay(TimeSpan.FromMilliseconds(all ? 200 : 0), CancellationToken.None));
        return all;
    }

    /// <inheritdoc/>
    public void Dispose() => api.Dispose();

    private async Task<bool> AskAsync(NodeName name, string url, byte[] body, Action<(NodeName, TimelineId, Lsn)> located, CancellationToken cancellation)
    {
        try
        {
            string root = url.EndsWith(StatusPath, StringComparison.Ordinal) ? url[..^StatusPath.Length] : url.TrimEnd('/');
            // The acknowledgement of another agent would count for a member that can still be elected.
            Addressee member = new(configuration.Current.Scope, name.Value);
            using HttpResponseMessage answer = await api.PostAsync($"{root}/failsafe", member, body, cancellation);
            string text = await answer.Content.ReadAsStringAsync(cancellation);
            bool accepted = answer.IsSuccessStatusCode && text == FailsafePromises.Accepted;
            if (!accepted) LogRefused(name, (int)answer.StatusCode, text);
            if (accepted && answer.Headers.TryGetValues(PositionHeader, out IEnumerable<string>? values)
                && values.First().Split(' ') is [var first, var second]
                && uint.TryParse(first, out uint timeline) && ulong.TryParse(second, out ulong position))
                located((name, new(timeline), new(position)));
            return accepted;
        }
        catch (Exception error) when (error is HttpRequestException or SocketException or IOException or OperationCanceledException or UriFormatException
            or InvalidOperationException)
        {
            LogSilent(name, error is OperationCanceledException ? "timed out" : ErrorText.Of(error));
            return false;
        }
    }

    private static byte[] Body(FailsafeQuestion question, string connectUrl, string apiUrl, IReadOnlyList<SlotPosition> slots)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer))
        {
            json.WriteStartObject();
            json.WriteString("name", question.Name.Value);
            json.WriteString("conn_url", connectUrl);
            json.WriteString("api_url", apiUrl);
            json.WriteStartObject("slots");
            foreach (SlotPosition slot in slots) json.WriteNumber(slot.Name, slot.Position.Value);
            json.WriteEndObject();
            json.WriteStartObject("raft");
            json.WriteString("epoch", question.Epoch.ToString());
            json.WriteNumber("ttl_ms", question.TtlMs);
            json.WriteEndObject();
            json.WriteEndObject();
        }
        return buffer.ToArray();
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Failsafe mode: {Member} did not confirm this node as leader "
        + "(HTTP {Status}): {Text}")]
    private partial void LogRefused(NodeName member, int status, string text);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Failsafe mode: {Member} is unreachable: {Reason}")]
    private partial void LogSilent(NodeName member, string reason);
}
