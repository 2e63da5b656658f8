using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Rehearsals;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Setup;

/// <summary>Checks that the agent will have the programs, capabilities and devices that its settings need. Changes nothing.</summary>
internal sealed class MachineChecks(Machine machine, AgentService service)
{
    public const string Programs = "programs", Capabilities = "capabilities", Watchdog = "watchdog";

    /// <summary>Returns the problems.</summary>
    public Finding[] Run(MachineNeeds needs)
    {
        bool lacksCapabilities = needs.VipInterface is not null && !service.MayAssignAddresses;
        return machine.User.Run(() => Problems(needs, lacksCapabilities).ToArray());
    }

    private IEnumerable<Finding> Problems(MachineNeeds needs, bool lacksCapabilities)
    {
        foreach ((string program, string key) in needs.Programs)
            if (Executable.WhyNotRun(program) is { } reason) yield return new(Programs, Failed, $"{key}: {reason}; install the program on this machine");
        if (needs.VipInterface is { } name && HostNetwork.WhyNoInterface(name) is { } absent)
            yield return new("vip", Failed, $"vip.interface: {absent}. For another interface, add the node with its own file, as in docs/membership.md");
        if (needs.ArchiveDirectory is { } archive && RepositoryRehearsal.WhyNotMounted(archive) is { } unmounted)
            yield return new("repository", Warning, $"this node could not archive WAL as a primary: {unmounted}");
        // With --no-start, the operator's own service manager may still grant the rights.
        string status = machine.Choices.Start == StartMode.None ? Warning : Failed;
        if (lacksCapabilities)
        {
            yield return new(Capabilities, status, "the virtual IP needs CAP_NET_ADMIN and CAP_NET_RAW; run the command with sudo on a machine with "
                + "systemd. Otherwise use --no-start, and start the agent with both capabilities");
        }
        if (needs.Watchdog is { } device && !HostCalls.MayWriteFile(device))
            yield return new(Watchdog, status, $"watchdog.mode is required; load the watchdog driver, and let {machine.User.Name} write to {device}");
    }
}
