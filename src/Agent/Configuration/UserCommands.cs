using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Whether this machine can start the commands that the user configured. What would be found out when the command is needed, in the middle of a failover, is
/// told before. Without <c>pre_promote</c> nobody is promoted, so that this one is refused where it is written; a node with data starts all the same. The
/// password file belongs to them: a primary writes it when it follows another.
/// </summary>
public static class UserCommands
{
    private const string PrePromote = "postgresql.pre_promote";

    /// <summary>What is wrong with <c>pre_promote</c> in a node's file.</summary>
    public static IReadOnlyList<ConfigurationProblem> OfFile(NodeConfiguration node) =>
        MayLead(node) && SettingsOf(node) is { } settings && WhyNotPromoted(settings) is { } reason ? [Problem(node, reason)] : [];

    /// <summary>The same for a node about to start: a member of a group is needed there, and says in its status what is wrong.</summary>
    public static IReadOnlyList<ConfigurationProblem> OfStart(NodeConfiguration node)
    {
        string log = node.Raft.DataDirectory;
        bool isMember = SettingsOf(node) is { } settings && (HasData(settings) || (Directory.Exists(log) && Directory.EnumerateFiles(log).Any()));
        return isMember ? [] : OfFile(node);
    }

    /// <summary>The same for a file that is read again; what was so before does not prevent other changes.</summary>
    /// <param name="next">What the file says now.</param>
    /// <param name="former">The node's configuration in force.</param>
    /// <param name="dynamic">The cluster's configuration in force.</param>
    public static IReadOnlyList<ConfigurationProblem> OfReload(NodeConfiguration next, NodeConfiguration former, DynamicConfiguration dynamic)
    {
        if (next.Postgresql is null || former.Postgresql is null || !MayLead(next)) return [];
        PostgresSettings now = AgentSettings.ForPostgres(next, dynamic);
        return now.PrePromote != AgentSettings.ForPostgres(former, dynamic).PrePromote && WhyNotPromoted(now) is { } reason ? [Problem(next, reason)] : [];
    }

    /// <summary>Why a change of the dynamic configuration is refused, or null: as this machine would run it if its own file had no other command.</summary>
    /// <param name="node">This node.</param>
    /// <param name="configJson">The configuration that the change leads to.</param>
    /// <param name="before">The configuration before it.</param>
    public static string? WhyRefused(NodeConfiguration node, string configJson, DynamicConfiguration before) =>
        node.Postgresql is not null && MayLead(node) && DynamicConfiguration.Parse(configJson).Configuration is { } after
        && Of(after) is { } command && command != Of(before) && Executable.WhyNotStarted(command) is { } reason
            ? $"{PrePromote}: {reason}; this would prevent a promotion of {node.Name}: install the command on every node first. The configuration is left as it is"
            : null;

    /// <summary>The commands of a file that cannot be started, apart from <c>pre_promote</c>, and the password file: one sentence each.</summary>
    public static IEnumerable<string> NotesOf(NodeConfiguration node)
    {
        if (SettingsOf(node) is not { } settings) return Missing([OnEvent(node)]);
        string post = node.Document.Find("bootstrap.post_bootstrap") is null ? "post_init" : "post_bootstrap";
        return Missing(
        [
            .. Of(settings), OnEvent(node),
            .. HasData(settings) ? Array.Empty<(string, string?)>()
                : [($"bootstrap.{settings.CustomBootstrap?.Name}.command", settings.CustomBootstrap?.Command), ($"bootstrap.{post}", settings.PostBootstrap)],
        ]).Concat(WithoutPassFile(settings));
    }

    /// <summary>What a running node cannot start or write, one sentence each.</summary>
    /// <param name="node">The node.</param>
    /// <param name="settings">What is in force for its PostgreSQL.</param>
    public static IEnumerable<string> Missing(NodeConfiguration node, PostgresSettings settings) =>
        Missing([(PrePromote, MayLead(node) ? settings.PrePromote : null), .. Of(settings), OnEvent(node)]).Concat(WithoutPassFile(settings));

    private static IEnumerable<string> WithoutPassFile(PostgresSettings settings) =>
        settings.Replication.Password is not null && DirectoryAccess.WhyNotWritten(Path.GetDirectoryName(settings.PgPass) ?? "/") is { } reason
            ? [$"postgresql.pgpass cannot be written, so this node cannot run as a replica: {reason}"]
            : [];

    private static IEnumerable<string> Missing(IEnumerable<(string Path, string? Command)> commands) =>
        from command in commands
        where command.Command is not null
        let reason = Executable.WhyNotStarted(command.Command)
        where reason is not null
        select command.Path == PrePromote ? $"{PrePromote} cannot be run, and this node cannot be promoted: {reason}" : $"{command.Path} cannot be run: {reason}";

    internal static IEnumerable<(string Path, string? Command)> Of(PostgresSettings settings) =>
    [
        ("postgresql.before_stop", settings.BeforeStop),
        ("postgresql.post_upgrade", settings.PostUpgrade),
        ("postgresql.callbacks.on_start", settings.Callbacks.OnStart),
        ("postgresql.callbacks.on_stop", settings.Callbacks.OnStop),
        ("postgresql.callbacks.on_restart", settings.Callbacks.OnRestart),
        ("postgresql.callbacks.on_reload", settings.Callbacks.OnReload),
        ("postgresql.callbacks.on_role_change", settings.Callbacks.OnRoleChange),
        .. settings.CreateReplicaMethods.Where(static method => !method.IsBaseBackup)
            .Select(static method => ($"postgresql.{method.Name}.command", method.Command ?? method.Name)),
    ];

    private static string? Of(DynamicConfiguration dynamic) => SettingReader.Text(dynamic.Postgresql.Document["pre_promote"]) is { Length: > 0 } text ? text : null;

    private static string? WhyNotPromoted(PostgresSettings settings) => settings.PrePromote is { } command ? Executable.WhyNotStarted(command) : null;

    private static (string Path, string? Command) OnEvent(NodeConfiguration node) => ("on_event.command", node.OnEvent?.Command);

    /// <summary>What a PostgreSQL without data begins with; what the cluster of one with data has in force no file tells. Null for a witness.</summary>
    private static PostgresSettings? SettingsOf(NodeConfiguration node)
    {
        if (node.Postgresql is null) return null;
        PostgresSettings own = AgentSettings.ForPostgres(node, DynamicConfiguration.Default);
        return !HasData(own) && DynamicConfiguration.Parse(node.Bootstrap.DynamicJson).Configuration is { } first
            ? AgentSettings.ForPostgres(node, first)
            : own;
    }

    /// <summary>Whoever is never promoted needs no command for it.</summary>
    private static bool MayLead(NodeConfiguration node) => !node.Tags.NoFailover && node.Raft.IsVoter;

    private static bool HasData(PostgresSettings settings) => DataDirectory.HasCluster(settings.DataDir);

    private static ConfigurationProblem Problem(NodeConfiguration node, string reason)
    {
        string path = node.Document.Find(PrePromote) is null ? "bootstrap.dcs." + PrePromote : PrePromote;
        return node.ProblemAt(path, $"{reason}; without the command this node cannot be promoted", ConfigurationProblemKind.OutOfRange);
    }
}
