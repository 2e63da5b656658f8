using System.Diagnostics;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>
/// What is asked before a standby cluster is promoted. Two writable sites are the classic accident: whoever promotes while the other side still writes loses
/// what it writes from then on, and has to say that this is meant.
/// </summary>
internal static class SitePromotion
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    private static readonly (string Sentence, string Advice)? Silence =
        ("No standby leader reports its WAL position", "A promotion requires a leader. Run 'list' and 'explain'");

    /// <summary>Returns when the cluster may be promoted.</summary>
    /// <param name="cluster">The standby cluster.</param>
    /// <param name="tokenText">The token of the demoted site; null without one.</param>
    /// <param name="force">Whether what is lost may be lost.</param>
    /// <param name="appliesLate">Whether its leader applies late on purpose: a promotion ends the delay, and what is there is applied then.</param>
    /// <param name="patience">How long to wait for what the token names.</param>
    /// <param name="terminal">Where to say so.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <exception cref="CliException">It may not; nothing was changed.</exception>
    public static async Task PrepareAsync(ClusterClient cluster, string? tokenText, bool force, bool appliesLate, TimeSpan patience, Terminal terminal,
        CancellationToken cancellation)
    {
        var token = tokenText is null
            ? null
            : DemotionToken.Parse(tokenText)
                ?? throw new CliException($"'{tokenText}' is not a valid token. Use the token that demote-cluster printed, "
                    + "such as 7711060563153238640:3:0/5000028.");
        var start = Stopwatch.GetTimestamp();
        var told = "";
        while (true)
        {
            var view = await cluster.ReadAsync(cancellation);
            var site = await SiteStatus.OfAsync(cluster, view.Leader, cancellation);
            // For a token another leader is waited for; the one of a moment ago may just have failed.
            if ((site is not null || token is null) && WhatIsLost(site, token) is { } loss)
            {
                // Who gives a token wants to lose nothing; --force then only means that nothing is asked.
                if (!force || token is not null) throw new CliException($"{loss.Sentence}. {loss.Advice}. Nothing was changed.");
                terminal.Error.WriteLine($"Warning: {loss.Sentence}. Promoting anyway because of --force.");
            }

            if (token is null || (site is null ? Silence : WhatIsMissing(view, site, token, appliesLate)) is not { } missing) return;
            if (Stopwatch.GetElapsedTime(start) > patience)
                throw new CliException($"Timed out after {patience.TotalSeconds:0.###} seconds. {missing.Sentence}. "
                    + $"{missing.Advice}. Nothing was changed.");
            if (missing.Sentence != told) terminal.Output.WriteLine($"Waiting: {missing.Sentence}");
            told = missing.Sentence;
            await Task.Delay(Pause, cancellation);
        }
    }

    /// <summary>What the other site has, or will have, that is lost by a promotion now, and what to do about it; null when nothing is known to be.</summary>
    private static (string Sentence, string Advice)? WhatIsLost(SiteStatus? site, DemotionToken? token)
    {
        if (site is null)
            return ("The standby leader did not report whether the remote primary still accepts writes",
                "Try again, or use --force if you are sure that the remote primary is stopped");
        if (token is null && site.Remote is { Refusal: { Length: > 0 } refusal })
        {
            return ($"A remote server is running and may still accept writes. Its status query failed ({refusal})",
                "Try again, or use --force if you are sure that the server accepts no writes");
        }

        if (site.Remote is not { Address.Length: > 0 } remote || remote.SystemIdentifier != site.SystemIdentifier) return null;
        var behind = Lsn.Lag(site.Position, remote.Position);
        if (remote.IsWritable)
        {
            return ($"The remote primary {remote.Address} still accepts writes. A promotion causes split brain, "
                + $"and loses {behind} bytes of WAL and all later writes on that server",
                token is null
                    ? "Run demote-cluster on the remote cluster and pass its token with --token. Alternatively, "
                        + "use --force and stop the remote primary"
                    : "The demotion that produced this token was undone. Run demote-cluster again and pass the new token. "
                        + "Alternatively, use --force without --token and stop the remote primary");
        }

        return behind > 0 && token is null
            ? ($"{remote.Address} has {behind} bytes of WAL that this cluster has not received",
                "To wait for this WAL, pass the token from demote-cluster with --token. To accept the data loss, use --force")
            : null;
    }

    /// <summary>
    /// Who has not come to the end yet, or null. All members that run are asked: another may have to be promoted if the leader fails in this very moment.
    /// </summary>
    private static (string Sentence, string Advice)? WhatIsMissing(ClusterView view, SiteStatus site, DemotionToken token, bool appliesLate)
    {
        if (site.SystemIdentifier != token.SystemIdentifier.ToString(System.Globalization.CultureInfo.InvariantCulture))
            throw new CliException("The token belongs to another cluster: "
                + $"its system identifier is {token.SystemIdentifier}, not {site.SystemIdentifier}. Nothing was changed.");
        if (site.Timeline > token.Timeline.Value)
            throw new CliException(
                $"The token is outdated: it is for timeline {token.Timeline}, "
                    + $"but this cluster is on timeline {site.Timeline}. Use the token of the latest demotion. "
                    + "Nothing was changed.");
        if (token.IsExceededBy(new((uint)site.Timeline), site.Position))
            throw new CliException(
                $"{site.Name} has WAL up to {site.Position} on timeline {site.Timeline}, "
                    + $"beyond the token's position {token.ShutdownLsn}. Use the token of the latest demotion. "
                    + "If this is the latest token, this cluster has diverged from the remote cluster and must be "
                    + "re-created. Nothing was changed.");
        if (site.Timeline < token.Timeline.Value || site.Position <= token.ShutdownLsn)
        {
            return ($"{site.Name} has received WAL up to {site.Position}, but must pass {token.ShutdownLsn} on timeline "
                + $"{token.Timeline}",
                "Check the replication from the remote cluster. A promotion without --token loses the missing WAL");
        }

        // Received is not enough: a promotion ends where recovery cannot go on, and what comes behind that is lost.
        if (!appliesLate && !site.AppliesLate && site.Replayed.IsValid && site.Replayed <= token.ShutdownLsn)
        {
            return ($"{site.Name} has received WAL up to {site.Position}, but replay is at {site.Replayed} and must pass "
                + $"{token.ShutdownLsn}",
                "Check 'list' and the PostgreSQL log for a long query, paused replay, a parameter mismatch or damaged WAL");
        }

        foreach (var member in view.Members.Where(m => ClusterView.Name(m) != site.Name && !ClusterView.NoFailover(m) && Runs(m)))
        {
            if (!Lsn.TryParse(member.Lsn, out var reached) || reached <= token.ShutdownLsn)
            {
                return ($"{ClusterView.Name(member)} has received WAL up to "
                    + $"{member.Lsn ?? "an unknown position"}, but must pass {token.ShutdownLsn}",
                    $"{site.Name} has all WAL. You can promote without --token, "
                        + $"but data is lost if {site.Name} fails before the replicas catch up");
            }
        }

        return null;
    }

    private static bool Runs(ClusterMember member) => member.State is "running" or "streaming" or "in archive recovery";
}
