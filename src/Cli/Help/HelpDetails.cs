using System.CommandLine;

namespace Patroni.Raft.Cli.Help;

/// <summary>The second paragraph of a command's help and of its section in the man page.</summary>
internal static class HelpDetails
{
    /// <summary>The paragraph, or <c>null</c> if the description is enough.</summary>
    public static string? Of(Command command) => command.Name switch
    {
        "init" => "The command writes the configuration with new passwords, starts the service, and prints the join command. "
            + "It asks only if there is a choice, and can be repeated after an interruption.",
        "join" => "The command first checks the PostgreSQL version, extensions, locales and all ports in both directions. "
            + "It can be repeated after an interruption. --replace needs no token if the node still has its configuration file.",
        "token" => "A token gives its holder all passwords of the cluster. Keep it secret until it has expired or is used up.",
        "doctor" => "The exit status is 1 if a check fails. Warnings do not change the exit status.",
        "harden" => "A parameter that you have set stays. The command can be repeated after an interruption. "
            + "The exit status is 1 if a change is blocked, or if --check finds a difference.",
        "restart-agent" => "--all restarts the witnesses first and the leader last, and says when a downgrade becomes impossible. "
            + "It stops if a node is unhealthy or gets another version, and can then be repeated.",
        "run" => "SIGHUP reloads the configuration. SIGTERM stops PostgreSQL and releases the lease.",
        "witness" => "With a witness, a cluster of two PostgreSQL nodes survives the loss of one node.",
        "migrate" => "--check reports how each setting is migrated, and exits with 1 if a setting must be corrected. "
            + "It also prints the commands that replace Patroni on this machine. Patroni's file is not changed.",
        "bash" => "To enable completion, run: source <(patroni-raft completion bash)",
        "zsh" => "To enable completion, run after compinit: source <(patroni-raft completion zsh)",
        "fish" => "To enable completion, run: patroni-raft completion fish | source",
        "watch" => "The view shows the members, replication lag, lease, quorum and latest events. "
            + "Without a terminal, use 'list --watch 2' or 'events --follow'.",
        "check" => "UNKNOWN means that the check could not run or that the arguments are invalid. "
            + "-c names the configuration file, not the critical threshold.",
        "explain" => "The output shows the cause, the candidates, the duration of each phase and the possible data loss. "
            + "Times are in UTC and come from the clocks of the reporting nodes.",
        "events" => "Each line shows the time, the event number, the event and the rule id. The newest 1,000 events are kept.",
        "secrets" => "Run the command after each step of a password change. Equal letters mean equal passwords. "
            + "The exit status is 1 if the members differ, a member does not answer, or the password of a role is unknown or not configured.",
        "archive" => "The exit code is 1 while the archive has a gap.",
        "slots" => "--drop is refused if the slot is in use, or if the cluster would create the slot again.",
        "on" => "The command is refused for the leader. Run 'switchover' first.",
        "fence" => "The fence survives restarts of the agent and the host. Fencing the leader causes a failover. "
            + "The exit code is 1 if the member has not yet confirmed that PostgreSQL stopped.",
        "members" => "'Last seen' is the time since the Raft leader last had contact with the voter.",
        "expire" when command.Parents.Any(static parent => parent.Name == "backup") =>
            "Old backups also expire after each backup. The command is refused if another cluster has written to the repository.",
        "expire" => "If PostgreSQL is still running on that node, this command causes split brain. "
            + "The command is refused if the leader is reporting, or if the lease is an ordinary one that ends after ttl.",
        "force-new-cluster" => "Raft log entries that only the other voters have are lost. Stop all agents first. "
            + "The other nodes must join again, as docs/membership.md describes.",
        "restore" => "--to, --to-name and --latest restore a separate copy while the cluster keeps running. "
            + "Inspect the copy, then use --accept or --cancel. Without options, the command shows the state of the copy.",
        "sandbox" => "Without a command or a test option, the cluster runs until Ctrl-C. Otherwise each run starts a new cluster and injects faults. "
            + "The variable SANDBOX_PASSWORD replaces the random password. "
            + "The exit code is 0 if all runs pass, 1 if a run fails, 2 for invalid arguments, and 3 if the sandbox cannot run.",
        _ => null,
    };
}
