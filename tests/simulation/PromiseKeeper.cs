using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>An agent's part in failsafe mode: the promises for which it asks others, and those that it gives and keeps.</summary>
internal sealed class PromiseKeeper(World world, SimNode node)
{
    private readonly List<PromisedRound> promised = [];
    private PromiseBook book = new(default, 0);
    /// <summary>The promise on disk: outlives agent and boot.</summary>
    private (FailsafePromise Promise, long WrittenMs, long BootId)? file;

    /// <summary>Whether a round of questions is under way.</summary>
    public bool IsAsking { get; private set; }

    /// <summary>The stand over which it promised, which no node does.</summary>
    public VacancyId? GivenOver { get; private set; }

    /// <summary>Until when the promise on disk binds, on true time; for the oracle.</summary>
    public long BindsUntilTrueMs(Epoch epoch)
    {
        if (file is not { } written || written.Promise.Epoch < epoch) return 0;
        // After a reboot it runs once more from the start of the agent, which is later still.
        return written.BootId == node.Clock.BootId ? node.Clock.TrueAt(written.Promise.UntilMs) : long.MaxValue;
    }

    /// <summary>The agent starts, and knows what is on disk.</summary>
    public void Restore()
    {
        promised.Clear();
        IsAsking = false;
        FailsafePromise? left = file is not { } written || world.Breaks(Mutation.PromiseNotDurable) ? null
            : written.BootId == node.Clock.BootId ? written.Promise
            : written.Promise with { UntilMs = node.LocalMs + written.Promise.UntilMs - written.WrittenMs };
        book = new(node.Name, node.LocalMs) { Newest = left, IsRestored = left is not null };
    }

    /// <summary>What binds now, or null.</summary>
    public FailsafePromise? Current(long nowMs) => world.Breaks(Mutation.PromiseNotKept) ? null : book.Current(node.State, nowMs);

    /// <summary>Whether the node may stand; it promises nothing against that from then on.</summary>
    public bool TryStand(VacancyId vacancy)
    {
        if ((world.Breaks(Mutation.PromiseNotKept) ? book with { StoodIn = vacancy } : book.Stand(vacancy, node.State, node.LocalMs)) is not { } standing)
            return false;
        book = standing;
        return true;
    }

    /// <summary>Rounds to which everybody said yes since this was asked last.</summary>
    public ImmutableArray<PromisedRound> TakePromised()
    {
        ImmutableArray<PromisedRound> taken = [.. promised];
        promised.Clear();
        return taken;
    }

    public void Ask(PromisedRound asks)
    {
        (FailsafeRound round, long capturedMs) = asks;
        IsAsking = true;
        world.Trace.Add(world.Now, node.Name.Value,
            $"asks {string.Join(' ', round.Members.Select(static member => member.Name))} for promises under epoch {round.Question.Epoch}");
        int life = node.Life, yes = 0;
        bool over = false;
        void Over()
        {
            if (over || node.Life != life) return;
            over = true;
            IsAsking = false;
            if (world.Breaks(Mutation.MajorityPromises) ? 2 * (yes + 1) > round.Members.Length + 1 : yes == round.Members.Length)
                promised.Add(new(round, world.Breaks(Mutation.CaptureAfterPromises) ? node.LocalMs + world.Rng.Between(0, 400) : capturedMs));
            node.Wake();
        }
        foreach ((NodeName name, _) in round.Members)
        {
            world.Request(node, world.NodeOf(name)!, to => to.Promises.Answer(round.Question), () =>
            {
                yes++;
                if (yes == round.Members.Length) Over();
            });
        }
        foreach ((NodeName name, _) in round.Others) world.Request(node, world.NodeOf(name)!, to => to.Promises.Answer(round.Question), static () => { });
        world.After(round.Members.IsEmpty ? 1 : round.TimeoutMs, () => node.WhenAwake(Over));
    }

    /// <summary>Answers, after the promise is on disk; a crash may come before.</summary>
    private (bool Yes, int AfterMs) Answer(FailsafeQuestion question)
    {
        bool isOverlooked = world.Breaks(Mutation.PromiseWhileStanding);
        ClusterState state = node.State;
        if (isOverlooked && state.Vacancy is { } vacancy)
            state = state with { Leadership = new Vacant(vacancy with { Stands = vacancy.Stands.Remove(node.Name) }) };
        VacancyId? stoodIn = book.StoodIn;
        (PromiseBook next, FailsafeAnswer answer) = (isOverlooked ? book with { StoodIn = null } : book)
            .Answer(question, state, node.MayBeWritable, node.LocalMs);
        if (answer.Promise is null)
        {
            world.Trace.Add(world.Now, node.Name.Value, $"does not promise: {answer.Text}");
            return (false, 1);
        }
        book = next with { StoodIn = stoodIn };
        if (isOverlooked) GivenOver = stoodIn;
        int life = node.Life;
        int disk = world.Rng.Between(0, 30);
        world.After(disk, () =>
        {
            if (node.AgentUp && node.Life == life && book.Newest is { } newest) file = (newest, node.LocalMs, node.Clock.BootId);
        });
        node.Wake();
        world.Nemesis.Moment(node, "a promise");
        world.Nemesis.Promised(node);
        return (true, disk + 1);
    }
}
