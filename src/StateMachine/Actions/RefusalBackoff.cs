using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;

namespace Patroni.Raft.StateMachine.Actions;

/// <summary>
/// How long a command that was refused waits before it may be proposed again. A decision that has not seen the newest state asks for the same once more, and
/// that passes at once; one that is refused for the same reason again and again will not do better for being asked more often, and every proposal costs all
/// nodes a write.
/// </summary>
/// <param name="Refused">Commands with the last reason and how often in a row it was given; CLOCK_BOOTTIME milliseconds of the last time.</param>
public sealed record RefusalBackoff(ImmutableDictionary<Command, (string Reason, int Times, long AtMs)> Refused)
{
    private const int FirstMs = 200, AtFirstPace = 5, ForgottenAfterMs = 60_000;
    private const long LongestMs = 10_000;

    /// <summary>Nothing was refused.</summary>
    public static RefusalBackoff Empty { get; } = new(ImmutableDictionary<Command, (string, int, long)>.Empty);

    /// <summary>Notes a refusal, and tells for how long the command must not be proposed.</summary>
    public (RefusalBackoff Next, long PauseMs) Refuse(Command command, string reason, long nowMs)
    {
        int times = Refused.TryGetValue(command, out (string Reason, int Times, long AtMs) before) && before.Reason == reason ? before.Times + 1 : 1;
        ImmutableDictionary<Command, (string Reason, int Times, long AtMs)> kept = Refused.RemoveRange(
            Refused.Where(item => nowMs - item.Value.AtMs > ForgottenAfterMs).Select(item => item.Key));
        long pause = times <= AtFirstPace ? FirstMs : Math.Min(LongestMs, (long)FirstMs << Math.Min(times - AtFirstPace, 10));
        return (new(kept.SetItem(command, (reason, times, nowMs))), pause);
    }

    /// <summary>Notes that the command was accepted.</summary>
    public RefusalBackoff Accept(Command command) => Refused.ContainsKey(command) ? new(Refused.Remove(command)) : this;
}
