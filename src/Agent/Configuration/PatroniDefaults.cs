using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Fills in the settings that a Patroni file may omit.</summary>
internal static class PatroniDefaults
{
    /// <summary>Keys of one node that Patroni also takes from the dynamic configuration.</summary>
    private static readonly string[] LocalKeys = ["bin_dir", "bin_name", "custom_conf", "config_base_name", "database", "krbsrvname"];

    public static SettingMap Add(SettingMap document, ICollection<ConfigurationProblem> warnings)
    {
        document = WithConnectAddress(document, "restapi", warnings);
        if (document["postgresql"] is not SettingMap postgres) return document;
        foreach (string key in LocalKeys)
        {
            if (document.Find("bootstrap.dcs.postgresql." + key) is not { } value) continue;
            document = Set(document, "bootstrap.dcs.postgresql", document.Section("bootstrap.dcs.postgresql").Without(key));
            document = Set(document, "postgresql." + key, postgres[key] ?? value);
        }
        // initdb names the superuser after the operating system user.
        if (postgres["authentication"] is SettingMap users && users["superuser"] is null or SettingMap && users.Find("superuser.username") is null)
            document = Set(document, "postgresql.authentication.superuser.username", Text(Environment.UserName));
        foreach (string section in new[] { "postgresql", "bootstrap.dcs.postgresql" })
        {
            foreach (string key in new[] { $"{section}.create_replica_methods", $"{section}.create_replica_method" })
            {
                if (document.Find(key) is not SettingMap methods) continue;
                warnings.Add(IgnoredSettings.Ignored(new(key, "should be a list", default, methods.Line, methods.Source), "only the names are used"));
                document = Set(document, key, new SettingList([.. methods.Entries.Select(static entry => Text(entry.Key))]));
            }
            foreach (string method in MethodsOf(document.Section("postgresql")).Concat(MethodsOf(document.Section("bootstrap.dcs.postgresql"))))
            {
                if (document.Section(section)[method] is SettingMap options && options["command"] is null && PostgresqlSchema.Section.Known(method) is null)
                    document = Set(document, section, document.Section(section).With(method, options.With("command", Text(method))));
            }
        }
        if (document.Find("bootstrap.method") is SettingScalar { Text: not "initdb" } named
            && (document.Section("bootstrap")[named.Text] as SettingMap)?["command"] is null)
        {
            warnings.Add(IgnoredSettings.Ignored(new("bootstrap.method",
                $"names '{named.Text}', but there is no section bootstrap.{named.Text} with a command", default, named.Line, named.Source), "initdb is used"));
            document = Set(document, "bootstrap", document.Section("bootstrap").Without("method"));
        }
        foreach (ConfigurationProblem warning in DebianScripts.Warnings(document)) warnings.Add(warning);
        return WithConnectAddress(document, "postgresql", warnings);
    }

    /// <summary>Patroni publishes a wildcard address as it is. Other nodes cannot reach that address, but they do reach the Raft host.</summary>
    private static SettingMap WithConnectAddress(SettingMap document, string section, ICollection<ConfigurationProblem> warnings)
    {
        SettingMap map = document.Section(section);
        if ((map["connect_address"] ?? map["listen"]) is not SettingScalar written
            || !Endpoint.TryParse(written.Text, out string hosts, out int? port)
            || !Endpoint.TryParse(SettingReader.Text(map["listen"]), out _, out int? listenPort)) return document;
        string path = section + ".connect_address";
        int number = port ?? listenPort ?? 5432;
        if (!hosts.Split(',').Any(static host => new HostPort(host, 0).IsWildcard))
            return port is null && section == "restapi" ? Set(document, path, written with { Text = $"{new HostPort(hosts, number)}" }) : document;
        if (NodeConfigurationReader.Address(document.Section("raft"), "self_addr") is not { IsWildcard: false } raft) return document;
        string address = $"{new HostPort(raft.Host, number)}";
        warnings.Add(IgnoredSettings.Ignored(
            new(path, $"should be an address that other nodes can reach, but {hosts} is a wildcard address", default, written.Line, written.Source),
            $"{address} is used"));
        return Set(document, path, written with { Text = address });
    }

    private static IEnumerable<string> MethodsOf(SettingMap section) =>
        SettingReader.Texts(section["create_replica_methods"] ?? section["create_replica_method"]) ?? [];

    private static SettingScalar Text(string text) => new(text, SettingScalarKind.Text);

    private static SettingMap Set(SettingMap map, string path, SettingValue value) =>
        path.Split('.', 2) is [var key, var rest] ? map.With(key, Set(map.Section(key), rest, value)) : map.With(path, value);
}
