using System.Globalization;
using System.Text.Json;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Client;

/// <summary>
/// Follows the event log over the deaths of nodes. Events are numbered without gaps and alike on every node, so the number of the last one
/// is all that a new connection needs: nothing is lost and nothing comes twice. A group that was formed anew counts on from what its survivor
/// knew; its generation tells.
/// </summary>
/// <param name="api">The nodes.</param>
/// <param name="happened">Called with every event, in order.</param>
/// <param name="notice">Called with sentences about the connection.</param>
public sealed class EventFeed(ApiClient api, Action<EventRecord> happened, Action<string> notice)
{
    // Nodes send a sign of life every 15 s.
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(25);
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);
    private long last;
    private long generation;
    private bool complained;

    /// <summary>Follows until it is stopped.</summary>
    /// <param name="since">Number of the last event that is known already.</param>
    /// <param name="cancellation">Ends it.</param>
    public async Task FollowAsync(long since, CancellationToken cancellation)
    {
        last = since;
        for (var next = 0; ; next++)
        {
            cancellation.ThrowIfCancellationRequested();
            var nodes = api.Nodes;
            if (nodes.Count == 0)
            {
                throw new CliException(ApiClient.NoAddress + ClusterDiscovery.Advice);
            }

            if (next > 0 && next % nodes.Count == 0)
            {
                await Task.Delay(Pause, cancellation);
            }

            var node = nodes[next % nodes.Count];
            try
            {
                await LearnAsync(node, cancellation);
                await FollowAsync(node, cancellation);
            }
            catch (Exception e) when (e is HttpRequestException or TimeoutException or IOException)
            {
                if (!complained)
                {
                    notice($"Cannot read events from {node.Authority} ({ErrorText.Of(e)}). Trying another node, "
                        + $"starting after event {last}.");
                }

                complained = true;
            }
            catch (Exception e) when (e is JsonException or NotSupportedException)
            {
                throw new CliException($"Cannot parse an event from {node.Authority}. {RequestFailure.VersionAdvice}");
            }
        }
    }

    private async Task LearnAsync(Uri node, CancellationToken cancellation)
    {
        var answer = await api.TryGetAsync(node, "/state", cancellation) ?? throw new HttpRequestException("no connection");
        if (answer.As<StateResponse>() is not { } state) return;
        api.Learn(GroupSurvey.MembersIn(state).Select(member => member.Api).OfType<Uri>());
        var now = state.Generation;
        if (generation > 0 && now > generation) await BeginAgainAsync(node, cancellation);
        generation = Math.Max(generation, now);
    }

    /// <summary>What the lost group counted after its survivor's last event is counted again by the new one.</summary>
    private async Task BeginAgainAsync(Uri node, CancellationToken cancellation)
    {
        var answer = await api.TryGetAsync(node, "/events", cancellation) ?? throw new HttpRequestException("no connection");
        if (!answer.IsSuccess) return;
        var raised = ReplicatedState.ParseEvents(answer.Body).Events
            .FirstOrDefault(record => record.Event is GenerationRaised next && next.Generation > generation)?.Id;
        if (raised is { } first && first <= last)
        {
            notice(
                $"The Raft group was re-created with force-new-cluster. Event numbers restart at {first}. "
                    + $"Events {first} to {last} above belong to the previous Raft group.");
            last = first - 1;
        }
    }

    /// <summary>Follows one node until it ends, hangs, or another one is ahead of it.</summary>
    private async Task FollowAsync(Uri node, CancellationToken cancellation)
    {
        using var answer = await api.OpenStreamAsync(node, string.Create(CultureInfo.InvariantCulture, $"/events/stream?since={last}"), cancellation);
        await using var body = await answer.Content.ReadAsStreamAsync(cancellation);
        using var reader = new StreamReader(body);
        complained = false;
        while (true)
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            limit.CancelAfter(Silence);
            string? line;
            try
            {
                line = await reader.ReadLineAsync(limit.Token);
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                throw new TimeoutException($"no data for {Silence.TotalSeconds:0} s");
            }

            switch (line)
            {
                case null:
                    throw new IOException("the node closed the connection");
                case [':', ..] when await AnotherIsAheadAsync(node, cancellation):
                    return;
                case not null when line.StartsWith("data: ", StringComparison.Ordinal):
                    Take(JsonSerializer.Deserialize(line["data: ".Length..], ReplicatedState.Json.EventRecord)!);
                    break;
            }
        }
    }

    private void Take(EventRecord record)
    {
        if (record.Id <= last)
        {
            return;
        }

        if (record.Id > last + 1 && last > 0)
        {
            notice($"Events {last + 1} to {record.Id - 1} are no longer in the event log.");
        }

        last = record.Id;
        happened(record);
    }

    // A node that is cut off from its group goes on answering and hears of nothing.
    private async Task<bool> AnotherIsAheadAsync(Uri node, CancellationToken cancellation)
    {
        foreach (var other in api.Nodes.Where(n => n != node))
        {
            if ((await api.TryReadAsync<EventsResponse>(other, "/events?limit=0", cancellation))?.LastId > last)
            {
                notice($"{node.Authority} is behind the other nodes. Trying another node, starting after event {last}.");
                return true;
            }
        }

        return false;
    }
}
