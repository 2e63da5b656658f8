using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Setup;

/// <summary>The part of a member's configuration that a joining node copies, including the secrets.</summary>
public static class InheritedSettings
{
    private static readonly string[] OfOneNode =
    [
        "name", "site", "tags", "restapi.listen", "restapi.listen_localhost", "restapi.connect_address",
        "raft.self_addr", "raft.bind_addr", "raft.partner_addrs", "raft.data_dir", "raft.join", "raft.join_policy", "raft.voter", "raft.witness",
        "postgresql.listen", "postgresql.connect_address", "postgresql.proxy_address", "postgresql.data_dir", "postgresql.config_dir",
        "postgresql.config_base_name", "postgresql.state_dir", "postgresql.bin_dir", "postgresql.pgpass",
        "postgresql.parameters.hba_file", "postgresql.parameters.ident_file", "postgresql.parameters.external_pid_file",
        "postgresql.parameters.stats_temp_directory", "postgresql.parameters.unix_socket_directories",
    ];

    private static readonly string[] OfDataNodes = ["postgresql", "bootstrap", "pooler", "vip", "watchdog"];

    /// <summary>The settings for a new node. A witness gets no PostgreSQL passwords.</summary>
    public static SettingMap Of(NodeConfiguration member, bool forWitness)
    {
        // The document already contains the content of each secret's file, and the new machine lacks the file.
        IEnumerable<string> secretFiles = LocalConfigurationSchema.Root.Walk()
            .Where(static key => key.Setting.Type == SettingType.Secret).Select(static key => key.Path + SecretFileKeys.Suffix);
        string[] omitted = [.. OfOneNode, .. secretFiles, $"opentelemetry.{SecretFileKeys.HeaderFiles}", .. forWitness ? OfDataNodes : []];
        return omitted.Aggregate(DebianScripts.Without(member.Document), static (document, path) => Without(document, path.Split('.')));
    }

    private static SettingMap Without(SettingMap map, ReadOnlySpan<string> path) => path.Length == 1 ? map.Without(path[0])
        : map[path[0]] is not SettingMap below ? map
        : Without(below, path[1..]) is { Entries.IsEmpty: false } rest ? map.With(path[0], rest)
        : map.Without(path[0]);
}
