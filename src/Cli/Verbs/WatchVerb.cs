using System.CommandLine;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Watching;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>watch</c>: the cluster on a whole terminal.</summary>
internal static class WatchVerb
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var command = new Command("watch", "Show a live full-screen view of the cluster (q quits)") { name };
        command.SetAction(async (parsed, stop) =>
        {
            if (!terminal.IsInteractive || !Busy.Screen(terminal).Profile.Capabilities.AlternateBuffer)
            {
                throw new CliException(
                    "'watch' requires a full-screen terminal. Use 'list --watch 2' or 'events --follow' instead.");
            }

            using var cluster = client.OpenToWatch(parsed);
            var watcher = new ClusterWatcher(cluster);
            // Later failures are just what people watch; this one says that there is nothing to watch.
            var first = await watcher.LookAsync(stop);
            ClusterClient.CheckName(parsed.GetValue(name), first.View);
            new WatchScreen(terminal, watcher, first).Show();
            return 0;
        });
        root.Subcommands.Add(command);
    }
}
