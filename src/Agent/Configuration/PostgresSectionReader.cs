using System.Collections.Immutable;
using Patroni.Raft.Postgres;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Agent.Configuration.NodeConfigurationReader;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Typed <c>postgresql</c> and <c>bootstrap</c> sections of a checked document.</summary>
internal static class PostgresSectionReader
{
    public static LocalPostgres Local(SettingMap p, string baseDirectory)
    {
        Endpoint.TryParse(Text(p, "listen"), out var hosts, out var port);
        var connect = Endpoint.TryParse(Text(p, "connect_address"), out var reached, out var own) ? new HostPort(reached, own ?? port ?? 5432) : null;
        var dataDirectory = FilePath(p, "data_dir", baseDirectory)!;
        var authentication = p.Section("authentication");
        Credentials User(string role) => PostgresSectionReader.User(authentication.Section(role), Text(p, "krbsrvname"));
        return new LocalPostgres
        {
            ListenHosts = [.. hosts.Split(',')],
            Port = port ?? 5432,
            ConnectAddress = connect ?? new HostPort(hosts.Split(',')[0], port ?? 5432),
            ProxyAddress = Address(p, "proxy_address"),
            DataDirectory = dataDirectory,
            ConfigDirectory = FilePath(p, "config_dir", baseDirectory) ?? dataDirectory,
            ConfigBaseName = Text(p, "config_base_name") ?? "postgresql",
            BinDirectory = FilePath(p, "bin_dir", baseDirectory),
            BinNames = Texts(p.Section("bin_name")),
            PgPass = FilePath(p, "pgpass", baseDirectory) ?? Absolute("~/pgpass", baseDirectory),
            Database = Text(p, "database") ?? "postgres",
            Superuser = User("superuser"),
            Replication = User("replication"),
            Rewind = authentication["rewind"] is SettingMap ? User("rewind") : null,
            StateDirectory = FilePath(p, "state_dir", baseDirectory) ?? dataDirectory + ".agent",
            CustomConf = FilePath(p, "custom_conf", baseDirectory),
            DiscardedWalMaxSize = SettingReader.Bytes(p.Section("discarded_wal")["max_size"]) ?? PostgresSettings.DefaultDiscardedWalMaxSize,
            DiscardedWalMaxAge = SettingReader.Milliseconds(p.Section("discarded_wal")["max_age"]) is { } age
                ? TimeSpan.FromMilliseconds(age) : PostgresSettings.DefaultDiscardedWalMaxAge,
            Document = p,
        };
    }

    public static BootstrapSettings Bootstrap(SettingMap b)
    {
        var method = Text(b, "method") ?? "initdb";
        return new BootstrapSettings
        {
            DynamicJson = SettingJson.Write(b.Section("dcs")),
            InitDb = Options(b["initdb"]),
            Method = method != "initdb" && b[method] is SettingMap section ? Custom(method, section) : null,
            Methods = [.. b.Entries.Where(static entry => entry.Value is SettingMap section && Text(section, "command") is not null)
                .Select(static entry => Custom(entry.Key, (SettingMap)entry.Value))],
            PgHba = [.. SettingReader.Texts(b["pg_hba"]) ?? []],
            PostBootstrap = Text(b, "post_bootstrap") ?? Text(b, "post_init"),
        };
    }

    /// <summary>A replica creation method; keys without a meaning of their own become arguments.</summary>
    public static ReplicaMethod Replica(string name, SettingMap m) => new()
    {
        Name = name,
        Command = Text(m, "command"),
        KeepData = Flag(m, "keep_data"),
        NoLeader = Flag(m, "no_leader") || Flag(m, "no_master"),
        NoParams = Flag(m, "no_params"),
        Options = Arguments(m, "command", "keep_data", "no_leader", "no_master", "no_params", "recovery_conf"),
    };

    private static CustomBootstrap Custom(string name, SettingMap m) => new()
    {
        Name = name,
        Command = Text(m, "command")!,
        NoParams = Flag(m, "no_params"),
        KeepExistingRecoveryConf = Flag(m, "keep_existing_recovery_conf"),
        MapTablespaces = Flag(m, "map_tablespaces"),
        RecoveryConf = Texts(m.Section("recovery_conf"), StringComparer.OrdinalIgnoreCase),
        Options = Arguments(m, "command", "no_params", "keep_existing_recovery_conf", "map_tablespaces", "recovery_conf"),
    };

    private static ImmutableArray<ToolOption> Arguments(SettingMap m, params string[] own) =>
        [.. m.Entries.Where(e => !own.Contains(e.Key) && e.Value is SettingScalar).Select(Option)];

    /// <summary>Options as list of names and single pairs, or as a map.</summary>
    public static ImmutableArray<ToolOption> Options(SettingValue? value) => value switch
    {
        SettingMap map => [.. map.Entries.Where(static entry => !IsOff(entry)).Select(Switch)],
        SettingList list => [.. list.Items.Where(static item => item is not SettingMap map || !IsOff(map.Entries[0]))
            .Select(static item => item is SettingMap map ? Switch(map.Entries[0]) : Whole(((SettingScalar)item).Text))],
        _ => [],
    };

    /// <summary>One text may hold the value too, and the agent must know the option by its name: <c>'waldir=/wal'</c>.</summary>
    private static ToolOption Whole(string text) => text.Split('=', 2) is [var name, var value] ? new(name, value) : new(text);

    /// <summary>PostgreSQL's programs have no option with a boolean: <c>data-checksums: true</c> asks for the switch, and false for none.</summary>
    private static ToolOption Switch(SettingEntry entry) =>
        entry.Value is SettingScalar { Kind: SettingScalarKind.Boolean } ? new(entry.Key) : new(entry.Key, Unquoted(SettingReader.Text(entry.Value)));

    private static bool IsOff(SettingEntry entry) =>
        entry.Value is SettingScalar { Kind: SettingScalarKind.Boolean } && SettingReader.Boolean(entry.Value) == false;

    /// <summary>As in Patroni: people quote for a shell that is not there.</summary>
    private static string? Unquoted(string? text) =>
        text is ['\'' or '"', .., var end] && end == text[0] && text.Count(c => c == end) == 2 ? text[1..^1] : text;

    private static ToolOption Option(SettingEntry entry) => new(entry.Key, SettingReader.Text(entry.Value));

    private static Credentials User(SettingMap user, string? kerberosService)
    {
        static bool IsOfLibpq(SettingEntry entry) =>
            entry.Key is not ("username" or "password" or "second_password") && !entry.Key.EndsWith(SecretFileKeys.Suffix, StringComparison.Ordinal);
        var options = Texts(user with { Entries = [.. user.Entries.Where(IsOfLibpq)] }, StringComparer.OrdinalIgnoreCase);
        return new()
        {
            Username = Text(user, "username")!,
            Password = Text(user, "password"),
            SecondPassword = SecondPassword(user),
            Options = kerberosService is null ? options : options.SetItem("krbsrvname", kerberosService),
        };
    }
}
