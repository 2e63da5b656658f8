using System.Diagnostics;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;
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
        ("no leader says how far it has come", "'list' says who could lead; without a leader nobody can be promoted");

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
                ?? throw new CliException($"'{tokenText}' is no token: demote-cluster prints one, such as 7711060563153238640:3:0/5000028");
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
                if (!force || token is not null) throw new CliException($"{loss.Sentence}. {loss.Advice}. Nothing was changed");
                terminal.Error.WriteLine($"Warning: {loss.Sentence}. It is promoted all the same, because you said --force");
            }

            if (token is null || (site is null ? Silence : WhatIsMissing(view, site, token, appliesLate)) is not { } missing) return;
            if (Stopwatch.GetElapsedTime(start) > patience)
                throw new CliException($"{missing.Sentence} after {patience.TotalSeconds:0.###} seconds; nothing was changed. {missing.Advice}");
            if (missing.Sentence != told) terminal.Output.WriteLine($"waiting: {missing.Sentence}");
            told = missing.Sentence;
            await Task.Delay(Pause, cancellation);
        }
    }

    /// <summary>What the other site has, or will have, that is lost by a promotion now, and what to do about it; null when nothing is known to be.</summary>
    private static (string Sentence, string Advice)? WhatIsLost(SiteStatus? site, DemotionToken? token)
    {
        if (site is null)
            return ("the leader does not say whether the other site still takes writes", "Try again, or promote with --force when you know that it does not");
        if (token is null && site.Remote is { Refusal: { Length: > 0 } refusal })
        {
            return ($"a server of the other site lives and does not say whether it still takes writes ({refusal})",
                "Try again, or promote with --force when you know that it does not");
        }

        if (site.Remote is not { Address.Length: > 0 } remote || remote.SystemIdentifier != site.SystemIdentifier) return null;
        var behind = Lsn.Lag(site.Position, remote.Position);
        if (remote.IsWritable)
        {
            return ($"{remote.Address} still takes writes: what it writes from now on is lost, and {behind} bytes of WAL that are not here yet",
                token is null
                    ? "Run demote-cluster there first, and give its token to --token here; or promote with --force, and stop it"
                    : "The demotion of this token was taken back: run demote-cluster there again, and give its new token; "
                        + "or promote with --force and without --token, and stop it");
        }

        return behind > 0 && token is null
            ? ($"{remote.Address} has {behind} bytes of WAL that are not here yet",
                "Give the token that demote-cluster printed there to --token, which waits for them; or promote with --force, and lose them")
            : null;
    }

    /// <summary>
    /// Who has not come to the end yet, or null. All members that run are asked: another may have to be promoted if the leader fails in this very moment.
    /// </summary>
    private static (string Sentence, string Advice)? WhatIsMissing(ClusterView view, SiteStatus site, DemotionToken token, bool appliesLate)
    {
        if (site.SystemIdentifier != token.SystemIdentifier.ToString(System.Globalization.CultureInfo.InvariantCulture))
            throw new CliException($"this token is of system {token.SystemIdentifier}, and the cluster is {site.SystemIdentifier}; nothing was changed");
        if (site.Timeline > token.Timeline.Value)
            throw new CliException(
                $"this token is of timeline {token.Timeline}, and the cluster is on timeline {site.Timeline} already: it is not the newest token. Nothing "
                    + $"was changed");
        if (token.IsExceededBy(new((uint)site.Timeline), site.Position))
            throw new CliException(
                $"{site.Name} has WAL of timeline {site.Timeline} to {site.Position}, and with this token it ended at {token.ShutdownLsn}: it is not the "
                    + "newest token, or this cluster has followed a promotion that was lost over there, and must be set up anew. Nothing was changed");
        if (site.Timeline < token.Timeline.Value || site.Position <= token.ShutdownLsn)
        {
            return ($"{site.Name} has WAL to {site.Position}, and needs more than {token.ShutdownLsn} of timeline {token.Timeline}",
                "What is missing is lost if you promote without --token");
        }

        // Received is not enough: a promotion ends where recovery cannot go on, and what comes behind that is lost.
        if (!appliesLate && !site.AppliesLate && site.Replayed.IsValid && site.Replayed <= token.ShutdownLsn)
        {
            return ($"{site.Name} has WAL to {site.Position} and has replayed it to {site.Replayed}, and needs more than {token.ShutdownLsn}",
                "A long query, a paused replay, a setting or damaged WAL holds it up: 'list' and its log say which");
        }

        foreach (var member in view.Members.Where(m => ClusterView.Name(m) != site.Name && !ClusterView.NoFailover(m) && Runs(m)))
        {
            if (!Lsn.TryParse(SettingReader.Text(member["lsn"]), out var reached) || reached <= token.ShutdownLsn)
            {
                return ($"{ClusterView.Name(member)} has WAL to {SettingReader.Text(member["lsn"]) ?? "nowhere"}, and needs more than {token.ShutdownLsn}",
                    $"{site.Name} has everything: without --token it is promoted, and must not fail before the others have it too");
            }
        }

        return null;
    }

    private static bool Runs(SettingMap member) => SettingReader.Text(member["state"]) is "running" or "streaming" or "in archive recovery";
}
