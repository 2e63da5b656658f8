using System.Collections.Immutable;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Makes the typed configuration of a document that passed every check; never fails on one that did.</summary>
internal static class NodeConfigurationReader
{
    public static NodeConfiguration Read(SettingMap d, bool witness, string source, string baseDirectory, ImmutableArray<string> notices)
    {
        var restApi = RestApi(d.Section("restapi"), baseDirectory);
        return new NodeConfiguration
        {
            Name = new NodeName(Text(d, "name")!),
            Scope = Text(d, "scope")!,
            Namespace = Text(d, "namespace") ?? "/service",
            Site = Text(d, "site"),
            IsWitness = witness,
            Log = LogSectionReader.Read(d.Section("log"), baseDirectory),
            RestApi = restApi,
            Ctl = Ctl(d.Section("ctl"), restApi, baseDirectory),
            Raft = Raft(d.Section("raft"), baseDirectory),
            Tags = TagSettings.From(d.Section("tags")),
            Watchdog = Watchdog(d.Section("watchdog")),
            Bootstrap = PostgresSectionReader.Bootstrap(DebianScripts.Without(d).Section("bootstrap")),
            Postgresql = witness ? null : PostgresSectionReader.Local(d.Section("postgresql"), baseDirectory),
            OnEvent = OnEvent(d.Section("on_event")),
            OpenTelemetry = OpenTelemetry(d.Section("opentelemetry")),
            Pooler = witness ? null : PoolerSettings.From(d.Section("pooler"), baseDirectory),
            Vip = witness ? AddressList.None : VipSettings.From(d.Section("vip")),
            Source = source,
            Notices = notices,
            Document = d,
        };
    }

    internal static string? Text(SettingMap map, string key) => SettingReader.Text(map[key]) is { Length: > 0 } text ? text : null;

    internal static string? FilePath(SettingMap map, string key, string baseDirectory) =>
        Text(map, key) is { } path ? Absolute(path, baseDirectory) : null;

    internal static string Absolute(string path, string baseDirectory)
    {
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        var expanded = path is "~" || path.StartsWith("~/", StringComparison.Ordinal) ? home + path[1..] : path;
        // Names are made from it by what is added at its end.
        return Path.TrimEndingDirectorySeparator(Path.GetFullPath(expanded, baseDirectory));
    }

    internal static HostPort? Address(SettingMap map, string key) =>
        Endpoint.TryParse(Text(map, key), out var host, out var port) && port is { } number ? new HostPort(host, number) : null;

    internal static bool Flag(SettingMap map, string key, bool fallback = false) => SettingReader.Boolean(map[key]) ?? fallback;

    internal static ImmutableSortedDictionary<string, string> Texts(SettingMap map, StringComparer? comparer = null)
    {
        var result = ImmutableSortedDictionary.CreateBuilder<string, string>(comparer ?? StringComparer.Ordinal);
        foreach (var entry in map.Entries)
        {
            if (entry.Value is SettingScalar scalar)
            {
                result[entry.Key] = scalar.Text;
            }
        }

        return result.ToImmutable();
    }

    /// <summary>A list of texts; each may hold several with commas between them.</summary>
    internal static IEnumerable<string> SplitTexts(SettingValue? value) =>
        (SettingReader.Texts(value) ?? []).SelectMany(static text => text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries));

    private static EventHookSettings? OnEvent(SettingMap section) => Text(section, "command") is { } command
        ? new(command, [.. SettingReader.Texts(section["events"]) ?? []], TimeSpan.FromMilliseconds(SettingReader.Milliseconds(section["timeout"]) ?? 30_000))
        : null;

    private static OpenTelemetrySettings OpenTelemetry(SettingMap section) => new(
        Text(section, "endpoint") is { } endpoint ? new Uri(endpoint) : null,
        TimeSpan.FromMilliseconds(SettingReader.Milliseconds(section["interval"]) ?? 15_000), Texts(section.Section("headers")));

    /// <summary>A second password that equals the first counts as absent, so the key can stay in the file between two changes.</summary>
    internal static string? SecondPassword(SettingMap section) =>
        Text(section, "second_password") is { } second && second != Text(section, "password") ? second : null;

    private static BasicCredentials? Credentials(SettingMap section)
    {
        if (section["authentication"] is not SettingMap a) return null;
        var first = new BasicCredentials(Text(a, "username") ?? "", Text(a, "password") ?? "");
        BasicCredentials? second = Text(a, "second_password") is { } password ? new(Text(a, "second_username") ?? first.Username, password) : null;
        return second == first ? first : first with { Second = second };
    }

    private static RestApiSettings RestApi(SettingMap r, string baseDirectory)
    {
        var listen = Address(r, "listen")!;
        return new RestApiSettings
        {
            Listen = listen,
            ConnectAddress = Address(r, "connect_address") ?? listen,
            Authentication = Credentials(r),
            CertFile = FilePath(r, "certfile", baseDirectory),
            IsHttps = Text(r, "certfile") is not null,
            KeyFile = FilePath(r, "keyfile", baseDirectory),
            KeyFilePassword = Text(r, "keyfile_password"),
            CaFile = FilePath(r, "cafile", baseDirectory),
            Ciphers = Text(r, "ciphers") is { } ciphers ? CipherList.Read(ciphers).Suites : [],
            VerifyClient = Enum.TryParse<VerifyClient>(Text(r, "verify_client"), true, out var verify) ? verify : VerifyClient.None,
            Allowlist = [.. SettingReader.Texts(r["allowlist"]) ?? []],
            AllowlistIncludeMembers = Flag(r, "allowlist_include_members"),
            ListensOnLocalhost = Flag(r, "listen_localhost"),
            TrustLoopback = Flag(r, "trust_loopback"),
            TrustLocalUsers = Flag(r, "trust_local_users"),
            HttpExtraHeaders = [.. Texts(r.Section("http_extra_headers"))],
            HttpsExtraHeaders = [.. Texts(r.Section("https_extra_headers"))],
            ServerTokens = (Text(r, "server_tokens") ?? "original").ToLowerInvariant(),
            RequestQueueSize = (int?)SettingReader.Integer(r["request_queue_size"]),
        };
    }

    private static CtlSettings Ctl(SettingMap c, RestApiSettings restApi, string baseDirectory) => new()
    {
        Authentication = Credentials(c) ?? restApi.Authentication,
        Insecure = Flag(c, "insecure"),
        CaCert = FilePath(c, "cacert", baseDirectory) ?? restApi.CaFile,
        CertFile = FilePath(c, "certfile", baseDirectory),
        KeyFile = FilePath(c, "keyfile", baseDirectory),
        KeyFilePassword = Text(c, "keyfile_password"),
    };

    private static RaftSettings Raft(SettingMap r, string baseDirectory)
    {
        var self = Address(r, "self_addr")!;
        var tls = r["tls"] as SettingMap;
        return new RaftSettings
        {
            SelfAddress = self,
            BindAddress = Address(r, "bind_addr") ?? self,
            Partners = [.. Partners(r).Where(p => p != self).Distinct()],
            DataDirectory = FilePath(r, "data_dir", baseDirectory)!,
            Password = Text(r, "password"),
            SecondPassword = SecondPassword(r),
            Tls = tls is null
                ? null
                : new RaftTlsFiles(FilePath(tls, "certfile", baseDirectory)!, FilePath(tls, "keyfile", baseDirectory)!,
                    FilePath(tls, "cafile", baseDirectory)!),
            Transport = (Text(r, "transport") ?? "tcp").ToLowerInvariant(),
            Join = [.. (SettingReader.Texts(r["join"]) ?? []).Select(u => new Uri(u))],
            AsksToJoin = r["join"] is not null
                && (Text(r, "join_policy")?.ToLowerInvariant() is { } policy ? policy == "auto" : Text(r, "password") is not null),
            IsVoter = SettingReader.Boolean(r["voter"]) ?? true,
            ElectionTimeoutLower = TimeSpan.FromMilliseconds(ElectionTimeoutMs(r)),
        };
    }

    /// <summary>
    /// Shortest silence before an election. Patroni's Raft has two settings for it, whose range is kept here as far as twice the shortest reaches.
    /// </summary>
    private static long ElectionTimeoutMs(SettingMap raft)
    {
        if (SettingReader.Milliseconds(raft["election_timeout"]) is { } own)
        {
            return own;
        }

        var (shortest, longest) = (SettingReader.Milliseconds(raft["min_timeout"]), SettingReader.Milliseconds(raft["max_timeout"]));
        return shortest is null && longest is null
            ? LeaseTimings.DefaultElectionUpperMs / 2
            : Math.Clamp(Math.Max(shortest ?? 0, (longest ?? 0) / 2), 100, 30_000);
    }

    /// <summary>The partners; Patroni allows one text with commas too.</summary>
    internal static IEnumerable<HostPort> Partners(SettingMap raft) =>
        SplitTexts(raft["partner_addrs"])
            .Select(t => Endpoint.TryParse(t, out var host, out var port) && port is { } number ? new HostPort(host, number) : null)
            .OfType<HostPort>();

    private static WatchdogSettings Watchdog(SettingMap w) => new(
        Text(w, "mode")?.ToLowerInvariant() switch
        {
            "required" or "require" => WatchdogMode.Required,
            "off" or "false" or "no" or "0" => WatchdogMode.Off,
            _ => WatchdogMode.Automatic,
        },
        Text(w, "device") ?? "/dev/watchdog",
        (int)(SettingReader.Integer(w["safety_margin"]) ?? 5));
}
