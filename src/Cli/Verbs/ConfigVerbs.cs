using System.CommandLine;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Configuration;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>show-config</c>.</summary>
internal static class ConfigVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        root.Subcommands.Add(Show(client, terminal));
    }

    private static Command Show(ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var effective = new Option<bool>("--effective")
        {
            Description =
            "Show the effective settings of this node and the source of each value"
        };
        var node = new Option<string?>("--name")
        {
            Description =
            "Name of this node, if the configuration file describes several nodes"
        };
        var command = new Command("show-config", "Show cluster configuration") { name, ClusterVerb.Group(), effective, node };
        command.SetAction(async (parsed, stop) =>
        {
            var (cluster, _) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using var opened = cluster;
            var document = await cluster.VisibleConfigAsync(stop);
            if (!parsed.GetValue(effective))
            {
                terminal.Output.Write(YamlText.Block(document) + "\n");
            }

            // A script must not take the output for a complete copy.
            ClusterClient.RequireUnmasked(document);
            if (!parsed.GetValue(effective)) return 0;

            var local = ConfigurationLoader.Load(client.Node(parsed, parsed.GetValue(node)));
            if (local.Configuration is not { } configuration)
            {
                throw new CliException(string.Join('\n', local.Problems));
            }

            var dynamic = DynamicConfiguration.ReadAccepted(SettingJson.Write(document));
            var settings = await EffectiveConfig.ListAsync(cluster, configuration, dynamic, terminal, stop);
            int width = terminal.IsInteractive && Console.WindowWidth > 0 ? Console.WindowWidth : EffectiveTable.DefaultWidth;
            terminal.Output.WriteLine(EffectiveTable.Draw(configuration.Name.Value, settings, width));
            return 0;
        });
        return command;
    }
}
