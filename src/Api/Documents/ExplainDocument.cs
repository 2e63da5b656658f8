using System.Collections.Immutable;
using System.Text.Json;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Events;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary>
/// What <c>patroni-raft explain</c> prints as JSON, and who could take over now. The command asks every voter; this node tells what it sees itself.
/// </summary>
internal sealed class ExplainDocument(ApiContext api)
{
    private Told told = new([], []);

    public void Write(PythonJsonWriter writer, long limit)
    {
        StatusView view = api.View;
        ClusterState state = view.State;
        long? leaseAgeMs = LeaseAgeMs(view.Origin);
        Situation now = Situations.Of(state, state.Events, Voters(state), api.Options.Clock.GetUtcNow().ToUnixTimeMilliseconds(), leaseAgeMs);
        writer.BeginObject();
        writer.Key("now").Raw(JsonSerializer.SerializeToUtf8Bytes(now, StoryJson.Default.Situation));
        writer.Key("takeover").BeginArray();
        foreach (Member member in state.Members.Values)
            if (member.Name != state.Leader) WriteTakeover(writer, state, member, isLeaderLost: now.Failover is not null);
        writer.EndArray();
        writer.Key("changes").BeginArray();
        foreach (LeadershipStory story in Stories(state.Events).Take((int)Math.Min(limit, int.MaxValue)))
            writer.Raw(JsonSerializer.SerializeToUtf8Bytes(story, StoryJson.Default.LeadershipStory));
        writer.EndArray();
        if (leaseAgeMs is { } age) writer.Key("lease_age_ms").Number(age);
        writer.Key("last_id").Number(state.EventCount);
        writer.EndObject();
    }

    private long? LeaseAgeMs(NodeSnapshot snapshot) =>
        snapshot is { State.Lease: not null, LeaseAtMs: > 0 } ? Math.Max(0, api.Node.NowMs - snapshot.LeaseAtMs) : null;

    private static void WriteTakeover(PythonJsonWriter writer, ClusterState state, Member member, bool isLeaderLost)
    {
        string? unfit = Succession.WhyUnfit(state, member, isLeaderLost);
        Lsn position = member.Report.ReachedLsn;
        writer.BeginObject();
        writer.Key("name").Text(member.Name.Value);
        writer.Key("fit").Boolean(unfit is null);
        writer.Key("reason").Text(unfit);
        writer.Key("synchronous").Boolean(state.Settings.SynchronousMode != SynchronousMode.Off && state.Sync.Contains(member.Name, member.Report.Incarnation));
        writer.Key("lag");
        if (position.IsValid) writer.Number(Lsn.Lag(position, StateReadings.LeaderLsn(state)));
        else writer.Null();
        writer.EndObject();
    }

    /// <summary>Nobody, while this node knows a leader of the Raft group: then there is a quorum, whoever is missing.</summary>
    private ImmutableArray<VoterHealth> Voters(ClusterState state)
    {
        if (api.View.Snapshot.Raft.LeaderAddress.Length > 0) return [];
        long limitMs = state.Settings.TtlMs;
        return [.. api.Node.RaftMembers.Select(member =>
            new VoterHealth(member.Name.Length > 0 ? member.Name : member.Address, member.LastSeenMs <= limitMs, false))];
    }

    /// <summary>Told anew only when something happened: a console asks every other second.</summary>
    private ImmutableArray<LeadershipStory> Stories(ImmutableArray<EventRecord> events)
    {
        Told known = Volatile.Read(ref told);
        if (known.Events != events) Volatile.Write(ref told, known = new(events, LeadershipStories.Tell(events)));
        return known.Stories;
    }

    private sealed record Told(ImmutableArray<EventRecord> Events, ImmutableArray<LeadershipStory> Stories);
}
