using System.CommandLine;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Values;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>dr status</c>: both sites, how far apart they are, and what a promotion now would lose.</summary>
internal static class SiteVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var status = new Command("status",
            "Show the replication lag of a standby cluster, and the data that a promotion would lose") { name };
        status.SetAction(async (parsed, stop) =>
        {
            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using var opened = cluster;
            if (view.Leader is not { } leader) throw new CliException($"{view.Scope} has no leader");
            if (await SiteStatus.OfAsync(cluster, leader, stop) is not { } site) throw new CliException($"{ClusterView.Name(leader)} does not tell");
            foreach (var line in Lines(view.Scope, site)) terminal.Output.WriteLine(line);
            return 0;
        });
        root.Subcommands.Add(new Command("dr", "Inspect a standby cluster for disaster recovery") { status });
    }

    private static IEnumerable<string> Lines(string scope, SiteStatus site)
    {
        var here = $"this site:  {site.Name}, timeline {site.Timeline}, WAL to {site.Position}"
            + (site.Replayed.IsValid && site.Replayed < site.Position ? $", replayed to {site.Replayed}" : "");
        if (site.Follows != "remote")
        {
            yield return $"{scope} follows nobody{(site.Follows == "demoting" ? " yet: its primary is to be demoted" : "")}; it has a primary of its own";
            yield return here;
            yield break;
        }

        yield return $"{scope} follows a primary outside of it";
        yield return here;
        if (site.Token is { } token) yield return $"its own WAL ended when it was demoted, token {token}";
        switch (site.Remote)
        {
            case { Address.Length: > 0 } remote when remote.SystemIdentifier != site.SystemIdentifier:
                yield return $"other site: {remote.Address} is of another system, {remote.SystemIdentifier}: nothing can be followed there";
                break;
            case { Address.Length: > 0 } remote:
                var behind = Lsn.Lag(site.Position, remote.Position);
                yield return $"other site: {remote.Address}, {(remote.IsWritable ? "primary" : "standby")}, timeline {remote.Timeline}, WAL to "
                    + $"{remote.Position}";
                yield return remote.IsWritable
                    ? $"a promotion now would lose {behind} bytes of WAL, and all that is written there from now on; with demote-cluster there first, and "
                        + $"its token here, nothing"
                    : remote.Refusal.Length > 0
                    ? $"a server there lives and does not say whether it takes writes ({remote.Refusal}): a promotion now would lose what it has written and "
                        + "is not here, and all that it writes from now on"
                    : $"a promotion now would lose {(behind == 0 ? "nothing that the other site has" : $"{behind} bytes of WAL that the other site has")}";
                if (!remote.IsWritable && site.Token is { } own && DemotionToken.Parse(own) is { } end)
                {
                    yield return end.IsExceededBy(new((uint)remote.Timeline), remote.Position)
                        ? $"the other site has more of timeline {remote.Timeline} than was ever written here: it followed a promotion that this one has "
                            + "lost, and must be set up anew"
                        : remote.Timeline >= end.Timeline.Value && remote.Position > end.ShutdownLsn
                        ? "the other site has everything that was acknowledged here"
                        : "the other site does not have everything yet that was acknowledged here: promote it with the token, which waits";
                }
                break;
            default:
                yield return $"other site: it does not answer ({site.Remote?.Problem})";
                yield return "a promotion now would lose what was written there and is not here; how much nobody can tell";
                break;
        }
    }
}
