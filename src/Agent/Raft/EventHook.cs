using System.Text.Json;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Raft;

/// <summary>
/// Tells the user's command (<c>on_event</c>) what happens, one event after the other. It follows the applied state on its own: nothing waits for the command,
/// and while that runs the state keeps what comes next.
/// </summary>
public sealed partial class EventHook : IAsyncDisposable
{
    private static readonly TimeSpan LastCall = TimeSpan.FromSeconds(5);

    private readonly Channel<byte> news = Channel.CreateBounded<byte>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly CancellationTokenSource ending = new(), killing = new();
    private readonly ConfigurationStore configuration;
    private readonly ReplicatedCluster cluster;
    private readonly ILogger<EventHook> log;
    private readonly Task telling;
    private long told = -1;
    private uint generation;

    /// <summary>Begins with what happens after this node has caught up with its group.</summary>
    public EventHook(ConfigurationStore configuration, ReplicatedCluster cluster, BackgroundJobs jobs, ILogger<EventHook> log)
    {
        this.configuration = configuration;
        this.cluster = cluster;
        this.log = log;
        cluster.Changed += Wake;
        telling = jobs.KeepRunning("on_event", TellAsync, ending.Token);
    }

    /// <summary>Gives the command that runs a moment to end; events that nobody was told yet are left to the other nodes.</summary>
    public async ValueTask DisposeAsync()
    {
        cluster.Changed -= Wake;
        await ending.CancelAsync();
        await Task.WhenAny(telling, Task.Delay(LastCall));
        await killing.CancelAsync();
    }

    /// <summary>
    /// What the command reads: the event as <c>GET /events</c> has it, in whose cluster it happened, who tells it, and the sentence of <c>patroni-raft
    /// events</c>.
    /// </summary>
    public static byte[] Document(EventRecord record, string scope, NodeName teller)
    {
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            writer.WriteString("scope", scope);
            writer.WriteString("told_by", teller.Value);
            writer.WriteString("sentence", EventSentences.Of(record.Event));
            using JsonDocument document = JsonSerializer.SerializeToDocument(record, StateJson.Told.EventRecord);
            foreach (JsonProperty property in document.RootElement.EnumerateObject()) property.WriteTo(writer);
            writer.WriteEndObject();
        }
        buffer.WriteByte((byte)'\n');
        return buffer.ToArray();
    }

    private void Wake() => news.Writer.TryWrite(0);

    private async Task TellAsync()
    {
        try
        {
            while (await news.Reader.WaitToReadAsync(ending.Token))
            {
                news.Reader.TryRead(out _);
                AppliedCluster applied = cluster.Current;
                if (applied.IsCurrent) await TellAsync(applied.State);
            }
        }
        catch (OperationCanceledException) when (ending.IsCancellationRequested)
        {
            // The agent ends.
        }
    }

    private async Task TellAsync(ClusterState state)
    {
        if (told < 0) (told, generation) = (cluster.LastPastEvent, state.Generation);
        if (state.Generation > generation) BeginAgain(state);
        foreach (EventRecord record in state.Events)
        {
            if (record.Id <= told) continue;
            ending.Token.ThrowIfCancellationRequested();
            if (record.Id > told + 1) LogMissed(told + 1, record.Id - 1);
            told = record.Id;
            NodeConfiguration node = configuration.Current;
            if (node.OnEvent is not { } hook || !(hook.Types.IsEmpty || hook.Types.Contains(TypeOf(record.Event)))) continue;
            if (await ReadingCommand.RunAsync(hook.Command, Document(record, node.Scope, node.Name), hook.Timeout, killing.Token) is { } problem)
                LogFailed(PublicText.OfProgram(Executable.ProgramOf(hook.Command) ?? ""), record.Id, problem);
        }
    }

    /// <summary>A group that was formed anew counts on from what its survivor knew: what the lost group counted after that is counted again.</summary>
    private void BeginAgain(ClusterState state)
    {
        generation = state.Generation;
        if (state.Events.LastOrDefault(static record => record.Event is GenerationRaised) is { } raised) told = Math.Min(told, raised.Id - 1);
    }

    private static string TypeOf(ClusterEvent happened)
    {
        foreach (System.Text.Json.Serialization.Metadata.JsonDerivedType known in StateJson.Default.ClusterEvent.PolymorphismOptions!.DerivedTypes)
            if (known.DerivedType == happened.GetType()) return (string)known.TypeDiscriminator!;
        return "";
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "on_event ({Command}) failed for event {Id}: {Reason}")]
    private partial void LogFailed(string command, long id, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "on_event missed events {First} to {Last}: they are no longer in the event log")]
    private partial void LogMissed(long first, long last);
}
