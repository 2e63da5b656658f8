using System.CommandLine;

namespace Patroni.Raft.Cli.Help;

/// <summary>Examples for <c>--help</c> and the man page. The commands of patronictl keep its help, which has none.</summary>
internal static class HelpExamples
{
    /// <summary>All examples, without the program's name.</summary>
    public static IReadOnlyList<string> All { get; } =
    [
        "init main",
        "init main --vip 10.0.0.10/24",
        "init main --adopt --address 10.0.0.1",
        "join",
        "join --witness",
        "join --replace",
        "token --ttl 15m --uses 1",
        "status",
        "help switchover",
        "help backup now",
        "doctor",
        "doctor --bundle",
        "harden --check",
        "harden",
        "restart-agent node1",
        "stop-cluster --force",
        "start-cluster",
        "run /etc/patroni-raft/main.yml",
        "run cluster.yml --name node1",
        "witness /etc/patroni-raft/main.yml",
        "migrate --check /etc/patroni/config.yml",
        "migrate --leave /etc/patroni-raft/main.yml",
        "completion bash",
        "completion zsh",
        "completion fish",
        "watch -d http://10.0.0.1:8008",
        "explain",
        "explain --timeline 5",
        "events --since 2h",
        "events --follow --format json",
        "secrets",
        "proxy setup --pgbouncer",
        "proxy setup --print",
        "proxy list",
        "proxy update",
        "proxy remove 10.0.0.20",
        "tls show",
        "tls enable",
        "tls enable --require",
        "tls rotate-ca",
        "tls rotate-ca --finish",
        "slots",
        "slots --drop old_subscriber",
        "archive",
        "archive --dismiss-gaps",
        "archive --discard",
        "check cluster_has_leader",
        "check hot_standby_delay --warning 16MB --critical 1GB",
        "upgrade --to 18 --check",
        "upgrade --to 18 --reserve node3",
        "upgrade rollback",
        "upgrade finish",
        "operation list",
        "operation show 1234 --format json",
        "operation wait",
        "operation cancel 1234",
        "maintenance on node2 --for 2h --reason \"kernel update\"",
        "maintenance off node2",
        "fence node2 --reason \"disk errors\"",
        "unfence node2",
        "raft status",
        "raft members --format json",
        "raft add 10.0.0.4:7008 --name node4",
        "raft remove node3",
        "raft transfer node2",
        "raft expire node1",
        "raft password",
        "raft force-new-cluster /etc/patroni-raft/main.yml",
        "raft force-new-cluster --new-address /etc/patroni-raft/main.yml",
        "restore --to 2026-12-23T21:10:00Z",
        "restore --accept",
        "backup setup --repo /mnt/backups",
        "backup now --full",
        "backup verify",
        "backup list",
        "backup expire --keep 1",
        "backup cancel",
        "dr status",
        "dr rebuild --check",
        "sandbox",
        "sandbox --runs 5",
        "sandbox --config dcs.yml --runs 20 --fail-on-miss -- ./my-app-tests",
        "sandbox --single-host --add lost-ack,blackhole --fail-on-miss -- npm test",
        "sandbox --schedule host-crash,switchover --junit report.xml",
    ];

    /// <summary>The examples of a command and its subcommands. The root command has none.</summary>
    public static IReadOnlyList<string> Of(Command command) => command is RootCommand
        ? []
        : [.. All.Where(example => (example + " ").StartsWith(Prefix(command), StringComparison.Ordinal))];

    private static string Prefix(Command command) =>
        command.Parents.OfType<Command>().FirstOrDefault() is { } parent ? $"{Prefix(parent)}{command.Name} " : "";
}
