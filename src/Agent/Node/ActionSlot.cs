using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>The one long action that runs beside the loop. How it ended is in the mailbox before anybody can see that it has.</summary>
internal sealed class ActionSlot(Mailbox mailbox, InstanceObserver observer, CancellationToken ending)
{
    private volatile RunningAction? running;
    private volatile string progress = "";
    private long number;

    /// <summary>What is under way. Whoever wants <see cref="Number"/> too reads this first: what is not seen to run any more is counted there.</summary>
    public RunningAction? Running => running;

    /// <summary>How many actions and fences have ended; a look at PostgreSQL that began under another number does not count.</summary>
    public long Number => Interlocked.Read(ref number);

    /// <summary>How far the action has come, in its tool's words.</summary>
    public string Progress => progress;

    /// <summary>Whether no action runs, and none has ended since a look began.</summary>
    public bool IsIdleSince(Observation seen) => running is null && seen.ActionNumber == Number;

    public void Tell(string text)
    {
        progress = text;
        mailbox.Wake();
    }

    /// <summary>Begins an action; called by the loop alone.</summary>
    /// <param name="kind">What it does.</param>
    /// <param name="copiedLeader">The leader that it copies, or null.</param>
    /// <param name="context">What it was decided from, by which a repetition is judged.</param>
    /// <param name="work">The work.</param>
    /// <param name="after">Gets the failure, or null, when the slot is free again.</param>
    /// <exception cref="InvalidOperationException">Another one runs: the core was shown that.</exception>
    public void Launch(ActionKind kind, NodeName? copiedLeader, string context, Func<RunningAction, Task<ActionOutcome>> work, Action<string?> after)
    {
        if (running is { } other) throw new InvalidOperationException($"{kind} is ordered while {other.Kind} runs.");
        RunningAction action = running = new(kind, copiedLeader, ending);
        _ = Task.Run(async () =>
        {
            using (action)
            {
                ActionOutcome outcome = await ActionOutcome.OfAsync(() => work(action));
                progress = "";
                ActionResult result = new(kind, outcome.Failure is null, outcome.Failure ?? "", BootClock.NowMs, context);
                End(result with { TimedOut = outcome.TimedOut, IsUnavailable = outcome.IsUnavailable }, () =>
                {
                    running = null;
                    after(outcome.Failure);
                });
            }
        });
    }

    /// <summary>An action or a fence has ended: the core is told, earlier looks are outdated, then it is over, and then PostgreSQL is looked at.</summary>
    /// <param name="result">How.</param>
    /// <param name="beOver">Makes it known that it is over.</param>
    public void End(ActionResult result, Action beOver)
    {
        mailbox.Put(new Ended(result));
        observer.ForgetData();
        Outdate();
        beOver();
        observer.Trigger();
        mailbox.Wake();
    }

    /// <summary>An operator may have replaced the files of a stopped PostgreSQL: nothing is begun until the data directory has been read again.</summary>
    public void RereadData(Observation? seen)
    {
        if (running is not null || seen is not { Server: ServerStopped }) return;
        observer.ForgetData();
        Outdate();
        observer.Trigger();
    }

    /// <summary>What was seen before is not so any more.</summary>
    public void Outdate() => Interlocked.Increment(ref number);
}
