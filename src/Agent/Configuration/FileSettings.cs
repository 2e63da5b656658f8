using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Lists the settings by which the agent itself finds files and programs.</summary>
internal static class FileSettings
{
    /// <summary>A major upgrade follows these paths itself, or keeps the directory that they name.</summary>
    private static readonly string[] Omitted =
        ["data_dir", "config_dir", "bin_dir", "pgpass", "nodes", "dcs", "parameters", "base_parameters", "recovery_conf", "pg_hba"];

    /// <summary>The values by key. A path that the file gives as a relative one is also listed as the agent resolves it.</summary>
    public static KeyValuePair<string, string>[] Of(NodeConfiguration node, DynamicConfiguration dynamic)
    {
        (string Key, string? Path)[] resolved =
        [
            ("the command line of the agent", node.Source),
            ("restapi.certfile", node.RestApi.CertFile), ("restapi.keyfile", node.RestApi.KeyFile), ("restapi.cafile", node.RestApi.CaFile),
            ("raft.tls.certfile", node.Raft.Tls?.CertFile), ("raft.tls.keyfile", node.Raft.Tls?.KeyFile), ("raft.tls.cafile", node.Raft.Tls?.CaFile),
        ];
        return [.. Values("", node.Document), .. Values("", dynamic.Document),
            .. resolved.Select(static file => KeyValuePair.Create(file.Key, file.Path ?? ""))];
    }

    private static IEnumerable<KeyValuePair<string, string>> Values(string key, SettingValue value) => value switch
    {
        SettingScalar scalar => [new(key.TrimStart('.'), scalar.Text)],
        SettingList list => list.Items.SelectMany(item => Values(key, item)),
        SettingMap map => map.Entries.Where(static entry => !Omitted.Contains(entry.Key)).SelectMany(entry => Values($"{key}.{entry.Key}", entry.Value)),
        _ => [],
    };
}
