using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>
/// Compares the upstream that the agent configured with the one that PostgreSQL uses, which ALTER SYSTEM can override. When they differ, the agent forgets
/// its own: it then reports the real upstream, and points the standby back, which also cleans postgresql.auto.conf.
/// </summary>
internal static class UpstreamCheck
{
    /// <summary>A reload reaches the WAL receiver a moment after the action has ended.</summary>
    private const long PatienceMs = 2_000;

    /// <summary>What is known of the upstream after an observation; null when only PostgreSQL knows.</summary>
    public static KnownUpstream? Confirm(KnownUpstream? known, NodeObservation seen)
    {
        if (known is null) return null;
        if (known.IsBeingSet || seen.IsBusy || seen.Server is not StandbyServer || !Differs(known, seen))
            return known.DiffersSinceMs is null ? known : known with { DiffersSinceMs = null };
        if (known.DiffersSinceMs is not { } sinceMs) return known with { DiffersSinceMs = seen.Postgres.LookedMs };
        return seen.Postgres.LookedMs - sinceMs >= PatienceMs ? null : known;
    }

    /// <summary>A remote primary is not a member and can have several addresses, so it is not compared.</summary>
    private static bool Differs(KnownUpstream known, NodeObservation seen)
    {
        if (seen.Server is StandbyServer { Upstream: { } named }) return named != known.Name && known.Name != RemotePrimary.WithoutSlot;
        if (known.Name is not { } name) return seen.Postgres.Sender is not null;
        return seen.State.Members.GetValueOrDefault(name) is { Report: { Host.Length: > 0 } report }
            && seen.Postgres.Sender != new SenderAddress(report.Host, report.Port);
    }
}
