using System.CommandLine;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.StateMachine.Configuration;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>What belongs to <c>--validate-config</c>, with Patroni's short names.</summary>
internal sealed class ValidationOptions
{
    private readonly Option<bool> ignorePorts = new("--ignore-listen-port", "-i")
    { Description = "With --validate-config: ignore ports that are in use" };
    private readonly Option<bool> print = new("--print", "-p")
    { Description = "With --validate-config: print the configuration, including environment settings, with passwords masked" };

    public void AddTo(Command command)
    {
        command.Options.Add(ignorePorts);
        command.Options.Add(print);
    }

    /// <summary>Whether the configuration is printed instead of the verdict.</summary>
    public bool IsPrinted(ParseResult parsed) => parsed.GetValue(print);

    /// <summary>Ports that another process holds. While the node itself runs they are its own.</summary>
    public IReadOnlyList<ConfigurationProblem> CheckPorts(ParseResult parsed, NodeConfiguration node) =>
        parsed.GetValue(ignorePorts) || RaftDirectory.IsInUse(node.Raft.DataDirectory) ? [] : HostChecks.CheckInUse(node);
}
