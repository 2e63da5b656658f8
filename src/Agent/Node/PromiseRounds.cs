using System.Collections.Concurrent;
using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Failsafe;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>Failsafe mode beside the loop: the promises that this node gives, and the rounds in which it asks for them as primary.</summary>
internal sealed class PromiseRounds(Voter voter, LocalInstance instance, Func<bool> mayBeWritable) : IDisposable
{
    private readonly FailsafeClient client = new(voter.Configuration, voter.Raft.RequestKey, voter.Loggers.CreateLogger<FailsafeClient>());
    private readonly ConcurrentQueue<PromisedRound> promised = new();
    private int asking;
    private volatile ToldSlots toldSlots = new(Epoch.None, []);

    /// <summary>Where a primary without quorum said that its slots are.</summary>
    private sealed record ToldSlots(Epoch Epoch, ImmutableArray<SlotPosition> Slots);

    /// <summary>What this node has promised.</summary>
    public PromiseKeeper Given { get; } = new(voter.Self, voter.Cluster, voter.Configuration.Current.Raft.DataDirectory, mayBeWritable);

    public bool IsAsking => Volatile.Read(ref asking) == 1;

    /// <summary>Where the holder of the lease said that its slots are, when it had no quorum. On the holder: where the members are.</summary>
    public ImmutableArray<SlotPosition> SlotsOf(ClusterState state) => toldSlots is var told && state.Lease?.Epoch == told.Epoch ? told.Slots : [];

    /// <summary>The rounds to which everybody said yes since the last call.</summary>
    public ImmutableArray<PromisedRound> TakePromised() => promised.TakeAll();

    public async Task<FailsafeAnswer> AnswerAsync(FailsafeQuestion question, CancellationToken cancellation)
    {
        FailsafeAnswer answer = await Given.AnswerAsync(question, cancellation);
        if (answer.Promise is not null) toldSlots = new(question.Epoch, question.Slots);
        voter.Mailbox.Wake();
        return answer;
    }

    /// <summary>Asks members for promises, beside the loop: at most one round at a time.</summary>
    public void Ask(AskForPromises order, MemberReport own)
    {
        if (Interlocked.Exchange(ref asking, 1) == 0)
            _ = voter.Jobs.Run("the failsafe round", () => AskAsync(order.Round, own, order.Slots));
    }

    private async Task AskAsync(PromisedRound asks, MemberReport own, IReadOnlyList<SlotPosition> slots)
    {
        try
        {
            string connect = $"postgres://{own.Host}:{own.Port}/{instance.Settings.Database}";
            ConcurrentQueue<(NodeName, TimelineId, Lsn)> answers = new();
            if (await client.AskAsync(asks.Round, connect, slots, answers.Enqueue, voter.Ending)) promised.Enqueue(asks);
            toldSlots = new(asks.Round.Question.Epoch, SlotPositions.OfAnswers(own.Timeline, answers));
        }
        finally
        {
            Volatile.Write(ref asking, 0);
            voter.Mailbox.Wake();
        }
    }

    public void Dispose() => client.Dispose();
}
