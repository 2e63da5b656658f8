using System.Reflection;
using System.Text;
using System.Text.Json;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The replicated state keeps reasons as codes and values; people read sentences.</summary>
public sealed class GroundsTests
{
    private static readonly NodeName A = new("a");

    private static TestCluster AtLevel(int level)
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        foreach (string name in new[] { "a", "b" }) cluster.Accept(new TouchMember(new(name), TestCluster.Report(name) with { FeatureLevel = level }));
        if (level > 1) cluster.Accept(new RaiseFeatureLevel(level));
        return cluster;
    }

    private static string Snapshot(TestCluster cluster) => Encoding.UTF8.GetString(SnapshotCodec.Encode(cluster.State).AsSpan(1));

    [Fact]
    public void A_state_of_an_earlier_level_keeps_sentences_and_a_later_one_codes()
    {
        TestCluster earlier = AtLevel(FeatureLevels.GroundsLevel - 1), later = AtLevel(FeatureLevels.GroundsLevel);
        foreach (TestCluster cluster in new[] { earlier, later })
        {
            cluster.Refuse(OutcomeCode.StaleEpoch, new RenewLeader(new(1, 3), A, 10_000, false, default, []));
            Assert.Equal(cluster == earlier
                ? $"The epoch in force is {cluster.Lease.Epoch} of a, not 1.3."
                : $"The current lease has epoch {cluster.Lease.Epoch} and belongs to a. The request was for epoch 1.3.", cluster.Last.Outcome.Reason);
            cluster.Expire();
            Assert.Equal("a did not renew its lease for 10000 ms", cluster.Vacancy.Detail);
            Assert.Equal(cluster.State.AppliedIndex, SnapshotCodec.Decode(SnapshotCodec.Encode(cluster.State)).AppliedIndex);
            Assert.Equal(Snapshot(cluster), Encoding.UTF8.GetString(SnapshotCodec.Encode(SnapshotCodec.Decode(SnapshotCodec.Encode(cluster.State))).AsSpan(1)));
        }
        Assert.Contains("of a, not 1.3.\"", Snapshot(earlier));
        Assert.Contains("\"detail\":\"a did not renew its lease for 10000 ms\"", Snapshot(earlier));
        Assert.Contains("\"detail\":[\"lease.not-renewed\",\"a\",\"10000\"]", Snapshot(later));
        Assert.DoesNotContain("did not renew", Snapshot(later));
    }

    [Fact]
    public void Whoever_asks_for_events_reads_sentences()
    {
        TestCluster cluster = AtLevel(FeatureLevels.GroundsLevel);
        cluster.Expire();
        string told = JsonSerializer.Serialize(cluster.State.Events[^1], StateJson.Told.EventRecord);
        Assert.Contains("\"detail\":\"a did not renew its lease for 10000 ms\"", told);
        var read = Assert.IsType<VacancyOpened>(JsonSerializer.Deserialize(told, StateJson.Default.EventRecord)!.Event);
        Assert.Equal("a did not renew its lease for 10000 ms", read.Detail);
    }

    [Fact]
    public void A_refused_configuration_is_kept_by_place_and_kind()
    {
        TestCluster cluster = AtLevel(FeatureLevels.GroundsLevel);
        cluster.Refuse(OutcomeCode.InvalidConfiguration, new PatchConfig("""{"ttl":"soon","nonsense":1}""", 0));
        Assert.Equal("The configuration is invalid: ttl WrongType, nonsense UnknownKey.", cluster.Last.Outcome.Reason);
    }

    /// <summary>States below the level hold these very words on every node, whatever its version.</summary>
    [Fact]
    public void The_words_of_earlier_levels_do_not_change()
    {
        var text = new StringBuilder("# Reasons by their codes. Lines are added; one that changes or goes makes versions differ, see Wording.Earlier.\n");
        foreach ((string code, string sentence) in Wording.Earlier.Sentences.OrderBy(static row => row.Key, StringComparer.Ordinal))
            text.Append($"{code}: {sentence}\n");
        RepositoryFiles.MustBe(Path.Combine("tests", "unit", "StateMachine", "reasons.txt"), text.ToString());
    }

    [Fact]
    public void Every_sentence_says_every_value()
    {
        FieldInfo[] kinds = [.. typeof(Grounds).Assembly.GetType("Patroni.Raft.StateMachine.Reasons.Why")!.GetFields(BindingFlags.Public | BindingFlags.Static)];
        Assert.Equal(Wording.English.Sentences.Count, kinds.Length);
        foreach (FieldInfo kind in kinds)
        {
            MethodInfo of = kind.FieldType.GetMethod("Of")!;
            object?[] values = [.. of.GetParameters().Select(static (parameter, i) => Sample(parameter.ParameterType, i))];
            var grounds = (Grounds)of.Invoke(kind.GetValue(null), values)!;
            string sentence = Wording.English.Sentences[grounds.Code];
            Assert.Equal(grounds.Values.Length, Enumerable.Range(0, 10).Count(i => sentence.Contains($"{{{i}}}")) + (sentence.Contains("{*}") ? 1 : 0));
            Assert.DoesNotContain('{', grounds.Sentence);
            Assert.True(grounds.Values.All(value => grounds.Sentence.Contains(value)), grounds.Sentence);
        }
    }

    private static object? Sample(Type type, int i) =>
        type == typeof(string) ? $"text{i}"
        : type == typeof(NodeName) ? new NodeName($"node{i}")
        : type == typeof(System.Collections.Immutable.ImmutableArray<string>) ? System.Collections.Immutable.ImmutableArray.Create("one")
        : Activator.CreateInstance(type);
}
