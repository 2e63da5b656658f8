using System.CommandLine;

namespace Patroni.Raft.Cli.Help;

/// <summary>The top-level commands by task, as <c>--help</c> lists them.</summary>
internal static class HelpGroups
{
    /// <summary>Each group's title and command names, in display order. A test checks that no command is missing.</summary>
    public static IReadOnlyList<(string Title, string[] Commands)> All { get; } =
    [
        ("Run and set up a node", ["init", "join", "token", "run", "witness", "migrate", "completion"]),
        ("Inspect the cluster", ["list", "topology", "watch", "explain", "events", "history", "slots", "archive", "check", "doctor", "version"]),
        ("Connect to PostgreSQL", ["dsn", "query", "proxy"]),
        ("Change the configuration", ["show-config", "edit-config", "reload", "secrets", "tls"]),
        ("Control failover", ["switchover", "failover", "pause", "resume"]),
        ("Test failover on this machine", ["sandbox"]),
        ("Maintain members", ["restart", "restart-agent", "reinit", "upgrade", "operation", "maintenance", "fence", "unfence", "flush"]),
        ("Stop and start the whole cluster", ["stop-cluster", "start-cluster"]),
        ("Manage the Raft group and the cluster state", ["raft", "remove"]),
        ("Recover from a disaster", ["backup", "restore", "dr", "demote-cluster", "promote-cluster"]),
    ];

    /// <summary>Sorts commands into the groups.</summary>
    public static IEnumerable<(string Title, List<Command> Commands)> Of(IEnumerable<Command> commands) =>
        All.Select(group => (group.Title, group.Commands.SelectMany(name => commands.Where(c => c.Name == name)).ToList()));
}
