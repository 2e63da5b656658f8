using System.CommandLine;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Node;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>raft force-new-cluster</c>: makes a stopped node the only voter, after a lost quorum or a move of all machines.</summary>
internal static class ForceNewClusterVerb
{
    public static Command Create(ClientOptionSet client, Terminal terminal)
    {
        var file = new Argument<string?>("CONFIG")
        {
            Description = "Configuration file of this node. The agent must be stopped",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var name = new Option<string?>("--name")
        {
            Description = "Name of this node, if the configuration file describes several nodes",
            HelpName = "NAME",
        };
        var newAddress = new Option<bool>("--new-address")
        {
            Description = "Accept a changed raft.self_addr, after all machines have moved to other addresses",
        };
        Option<bool> force = ClusterVerb.Force();
        var command = new Command("force-new-cluster", "Recover from a lost quorum: make this stopped node the only voter")
        {
            file, name, newAddress, force,
        };
        command.SetAction(async (parsed, _) =>
        {
            ConfigurationResult read =
                ConfigurationLoader.Load(client.Node(parsed, parsed.GetValue(name), parsed.GetValue(file)) with { Witness = true });
            var raft = read.Configuration?.Raft ?? throw new CliException(string.Join('\n', read.Problems));
            (string address, bool isNewAddress) = ($"{raft.SelfAddress}", parsed.GetValue(newAddress));
            if (!parsed.GetValue(force) && !terminal.Confirm(Question(address, isNewAddress)))
                throw new CliException("Aborting force-new-cluster");

            try
            {
                long generation = await ForceNewCluster.RunAsync(raft.DataDirectory, RaftAddress.Parse(address), isNewAddress);
                terminal.Output.WriteLine($"Success: {address} is the only voter of generation {generation}; start its agent now");
                return 0;
            }
            catch (RaftStartException error)
            {
                throw new CliException(error.Message);
            }
        });
        return command;
    }

    private static string Question(string address, bool isNewAddress) =>
        $"{address} will be the only voter of a new generation of the Raft group: {VoterArithmetic.Describe(1)}.\n"
        + "Raft log entries that only the other voters have will be lost. Stop all other agents now. "
        + "Those nodes must join again, as docs/membership.md describes.\n"
        + (isNewAddress
            ? "Never do this on a copy of a cluster that still runs: both would use the same backup repository and proxies.\n"
            : "")
        + $"Are you sure you want to make {address} the only voter?";
}
