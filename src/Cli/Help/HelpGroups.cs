using System.CommandLine;

namespace Patroni.Raft.Cli.Help;

/// <summary>The top-level commands by task, as <c>--help</c> lists them.</summary>
internal static class HelpGroups
{
    /// <summary>Each group's title and command names, in display order. A test checks that no command is missing.</summary>
    public static IReadOnlyList<(string Title, string[] Commands)> All { get; } =
    [
        ("Everyday commands", ["status", "list", "explain", "doctor", "switchover", "edit-config", "restart", "backup", "help"]),
        ("Run and set up a node", ["init", "join", "token", "run", "witness", "migrate", "completion"]),
        ("Inspect the cluster", ["topology", "watch", "events", "history", "slots", "archive", "check", "version"]),
        ("Connect to PostgreSQL", ["dsn", "query", "proxy"]),
        ("Change the configuration", ["harden", "show-config", "reload", "secrets", "tls"]),
        ("Control failover", ["failover", "pause", "resume"]),
        ("Test failover on this machine", ["sandbox"]),
        ("Maintain members", ["restart-agent", "reinit", "upgrade", "operation", "maintenance", "fence", "unfence", "flush"]),
        ("Stop and start the whole cluster", ["stop-cluster", "start-cluster"]),
        ("Manage the Raft group and the cluster state", ["raft", "remove"]),
        ("Recover from a disaster", ["restore", "dr", "demote-cluster", "promote-cluster"]),
    ];

    /// <summary>Sorts commands into the groups.</summary>
    public static IEnumerable<(string Title, List<Command> Commands)> Of(IEnumerable<Command> commands) =>
        All.Select(group => (group.Title, group.Commands.SelectMany(name => commands.Where(c => c.Name == name)).ToList()));
}
