using System.Diagnostics;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>The checks before a promotion, for <see cref="LegacyRoleChange"/>.</summary>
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
                ?? throw new CliException($"{PromotionRules.NoToken(tokenText)}.");
        var start = Stopwatch.GetTimestamp();
        var told = "";
        while (true)
        {
            var view = await cluster.ReadAsync(cancellation);
            var (site, denial) = await SiteStatus.AskAsync(cluster, view.Leader, cancellation);
            if (denial is not null && (!force || token is not null)) throw new CliException($"{denial} Nothing was changed.");
            // For a token another leader is waited for; the one of a moment ago may just have failed.
            if ((site is not null || token is null) && PromotionRules.WhatIsLost(site is null ? null : Facts(site), token is not null) is { } loss)
            {
                // Who gives a token wants to lose nothing; --force then only means that nothing is asked.
                if (!force || token is not null || loss.IsSplitBrain)
                    throw new CliException($"{loss.Sentence}. {loss.Advice}. Nothing was changed.");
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

    private static SiteFacts Facts(SiteStatus site) =>
        new(site.Name, ulong.TryParse(site.SystemIdentifier, out var identifier) ? identifier : 0, new((uint)site.Timeline), site.Position)
        {
            Remote = site.Remote is { Address.Length: > 0 } remote && remote.SystemIdentifier == site.SystemIdentifier
                ? (remote.Address, remote.Position, remote.IsWritable)
                : null,
            Refusal = site.Remote?.Refusal ?? "",
        };

    /// <summary>
    /// Who has not come to the end yet, or null. All members that run are asked: another may have to be promoted if the leader fails in this very moment.
    /// </summary>
    private static (string Sentence, string Advice)? WhatIsMissing(ClusterView view, SiteStatus site, DemotionToken token, bool appliesLate)
    {
        if (PromotionRules.WhyUnusable(token, Facts(site)) is { } unusable) throw new CliException($"{unusable}. Nothing was changed.");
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
