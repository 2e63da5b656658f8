using System.Text.RegularExpressions;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Raft;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Rules of the local file that see more than one key.</summary>
internal static partial class LocalConfigurationRules
{
    // Patroni writes this name into synchronous_standby_names when strict mode has nobody.
    private const string ReservedName = "__patroni_strict_sync_replica_placeholder__";

    public static void Check(SettingMap d, bool witness, string baseDirectory, ICollection<ConfigurationProblem> problems, ICollection<string> notices)
    {
        Name(d, problems);
        // What matters to a node without data is a hint for one that has them: it must not be down for it.
        List<ConfigurationProblem> ofNew = [];
        Directories(d, baseDirectory, ofNew, notices);
        Options(d, ofNew);
        foreach (var path in new[] { "bootstrap.dcs", "tags" })
        {
            if (SettingLimits.Check(d.Section(path)) is { } excess) ofNew.Add(excess with { Path = path });
        }

        if (SettingMask.WhyRefused(d.Section("bootstrap.dcs")) is { } masked) Conflict(ofNew, "bootstrap.dcs", d.Find("bootstrap.dcs"), masked);

        bool hasData = NodeConfigurationReader.FilePath(d.Section("postgresql"), "data_dir", baseDirectory) is { } data
            && DataDirectory.HasCluster(data);
        foreach (var problem in ofNew)
        {
            if (hasData) notices.Add(problem.ToString());
            else problems.Add(problem);
        }

        LogSectionReader.Check(d.Section("log"), problems, notices);
        var raft = d.Section("raft");
        Raft(raft, problems);
        if (raft["join_policy"] is not null && raft["join"] is null)
        {
            notices.Add("raft.join_policy has no effect without raft.join");
        }

        if (witness && SettingReader.Boolean(raft["voter"]) == false)
        {
            Conflict(problems, "raft.voter", raft["voter"], "a witness, or the node of force-new-cluster, must vote; set raft.voter to true");
        }

        RaftSecurity(raft, problems);
        SecondPasswords(d, witness, problems);
        Addresses(d, witness, problems);
        Tls(d, problems);
        Dynamic(d, problems, notices);
        Unsupported(d, problems);
        Events(d.Section("on_event"), problems);
        Pooler(d.Section("pooler"), problems);
        OpenTelemetry(d.Section("opentelemetry"), problems);
        VipSettings.Check(d, problems, notices);
        foreach (var sentence in TagSettings.Contradictions(d.Section("tags")).Concat(TagSettings.Misspellings(d.Section("tags"))))
        {
            notices.Add(sentence);
        }
    }

    private static void Conflict(ICollection<ConfigurationProblem> problems, string path, SettingValue? at, string message,
        ConfigurationProblemKind kind = ConfigurationProblemKind.Conflict) =>
        problems.Add(new(path, message, kind, at?.Line ?? 0, at?.Source));

    private static void Events(SettingMap hook, ICollection<ConfigurationProblem> problems)
    {
        foreach (var type in (SettingReader.Texts(hook["events"]) ?? []).Where(static type => !EventHookSettings.KnownTypes.Contains(type))
            .Take(ConfigurationProblem.MaxReported + 1))
        {
            Conflict(problems, "on_event.events", hook["events"], $"'{type}' is not an event type; "
                + (SettingHints.Nearest(type, EventHookSettings.KnownTypes) is { } near
                    ? $"did you mean '{near}'?"
                    : $"the types are {string.Join(", ", EventHookSettings.KnownTypes)}"), ConfigurationProblemKind.OutOfRange);
        }
    }

    private static void Pooler(SettingMap pooler, ICollection<ConfigurationProblem> problems)
    {
        // The timeouts alone apply to the poolers of 'proxy setup'.
        bool hasOwn = pooler.Entries.Any(static entry => entry.Key is not ("pause_timeout" or "resume_timeout"));
        foreach (var key in ((string[])["hosts", "username"]).Where(key => hasOwn && pooler[key] is null))
        {
            Conflict(problems, $"pooler.{key}", pooler, "is required", ConfigurationProblemKind.Missing);
        }

        foreach (var text in PoolerSettings.HostsOf(pooler).Where(static text => PoolerSettings.Read(text) is null))
        {
            Conflict(problems, "pooler.hosts", pooler["hosts"], $"'{text}' must be host:port", ConfigurationProblemKind.WrongType);
        }

        var (pause, resume) = (SettingReader.Milliseconds(pooler["pause_timeout"]) ?? PoolerSettings.DefaultPauseMs,
            SettingReader.Milliseconds(pooler["resume_timeout"]) ?? PoolerSettings.DefaultResumeMs);
        if (pause >= resume)
        {
            Conflict(problems, "pooler.resume_timeout", pooler["resume_timeout"] ?? pooler["pause_timeout"],
                $"{SettingHints.Seconds(resume)} s must be more than the {SettingHints.Seconds(pause)} s of pause_timeout, or PgBouncer would resume clients before the "
                    + $"primary has stopped");
        }
    }

    private static void OpenTelemetry(SettingMap section, ICollection<ConfigurationProblem> problems)
    {
        if (SettingReader.Text(section["endpoint"]) is { } text
            && !(Uri.TryCreate(text, UriKind.Absolute, out var address) && address.Scheme is "http" or "https" && address.Host.Length > 0))
        {
            Conflict(problems, "opentelemetry.endpoint", section["endpoint"], $"'{text}' must be an address such as http://collector:4318",
                ConfigurationProblemKind.WrongType);
        }
    }

    private static void Name(SettingMap d, ICollection<ConfigurationProblem> problems)
    {
        foreach (var key in new[] { "name", "scope" })
        {
            if (SettingReader.Text(d[key]) is { } text && (text.Trim() != text || text.Length is 0 or > 200 || text.Any(char.IsControl) || text.Contains('/')))
            {
                Conflict(problems, key, d[key], "must be 1 to 200 characters without '/', control characters, or leading or trailing spaces",
                    ConfigurationProblemKind.OutOfRange);
            }
        }

        if (SettingReader.Text(d["name"]) == ReservedName)
        {
            Conflict(problems, "name", d["name"], $"'{ReservedName}' is reserved; choose another name", ConfigurationProblemKind.OutOfRange);
        }
    }

    /// <summary>initdb and pg_basebackup want an empty directory, and whoever gets it empty for them, a clone too, deletes what else is in it.</summary>
    private static void Directories(SettingMap d, string baseDirectory, ICollection<ConfigurationProblem> problems, ICollection<string> notices)
    {
        if (NodeConfigurationReader.FilePath(d.Section("postgresql"), "data_dir", baseDirectory) is not { } data) return;
        foreach (var (section, key) in new[] { ("raft", "data_dir"), ("postgresql", "state_dir") })
        {
            if (NodeConfigurationReader.FilePath(d.Section(section), key, baseDirectory) is { } own && HostChecks.IsWithin(own, data))
            {
                Conflict(problems, $"{section}.{key}", d.Section(section)[key],
                    $"{own} is inside postgresql.data_dir, which a re-clone empties: choose a directory outside {data}");
            }
        }

        // Patroni takes that, and with data it works until they are cloned anew.
        if (NodeConfigurationReader.FilePath(d.Section("log"), "dir", baseDirectory) is { } logs && HostChecks.IsWithin(logs, data))
        {
            notices.Add($"log.dir {logs} is inside postgresql.data_dir, so a re-clone deletes the agent log: choose a directory outside {data}");
        }
    }

    private static void Raft(SettingMap raft, ICollection<ConfigurationProblem> problems)
    {
        foreach (var text in (SettingReader.Texts(raft["partner_addrs"]) ?? []).SelectMany(t => t.Split(',', StringSplitOptions.TrimEntries)))
        {
            if (!RaftAddress.TryParse(text, out _))
            {
                Conflict(problems, "raft.partner_addrs", raft["partner_addrs"], $"'{text}' must be host:port", ConfigurationProblemKind.WrongType);
            }
        }

        var join = SettingReader.Texts(raft["join"]) ?? [];
        foreach (var text in join)
        {
            if (!Uri.TryCreate(text, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https"))
            {
                Conflict(problems, "raft.join", raft["join"], $"'{text}' must be the API address of a running node, such as http://host:8008",
                    ConfigurationProblemKind.WrongType);
            }
        }

        if (join.Count > 0 && (SettingReader.Texts(raft["partner_addrs"]) ?? []).Count > 0)
        {
            Conflict(problems, "raft.join", raft["join"],
                "cannot be combined with raft.partner_addrs: use partner_addrs for the initial members, and join for nodes added later");
        }

        if (NodeConfigurationReader.Address(raft, "self_addr") is { IsWildcard: true } self)
        {
            Conflict(problems, "raft.self_addr", raft["self_addr"], $"{self} is a wildcard address; set an address that other nodes can reach, and move the wildcard to raft.bind_addr",
                ConfigurationProblemKind.OutOfRange);
        }
    }

    /// <summary>Whoever reaches an unprotected Raft port can make itself a voter: beyond loopback it needs a password or TLS.</summary>
    private static void RaftSecurity(SettingMap raft, ICollection<ConfigurationProblem> problems)
    {
        var protectedPort = SettingReader.Text(raft["password"]) is { Length: > 0 } || raft["tls"] is SettingMap;
        if (protectedPort)
        {
            if (raft["tls"] is SettingMap && SettingReader.Text(raft["password"]) is { Length: > 0 })
            {
                Conflict(problems, "raft.tls", raft["tls"], "cannot be combined with raft.password: choose one of them");
            }

            return;
        }

        var key = raft["bind_addr"] is null ? "self_addr" : "bind_addr";
        if (NodeConfigurationReader.Address(raft, key) is { IsLoopback: false } address)
        {
            Conflict(problems, "raft." + key, raft[key],
                $"{address} can be reached from other machines: set raft.password (make one with 'patroni-raft raft password') or raft.tls on all nodes");
        }
    }

    private static void SecondPasswords(SettingMap d, bool witness, ICollection<ConfigurationProblem> problems)
    {
        string[] roles = witness ? [] : ["superuser", "replication", "rewind"];
        foreach (var path in roles.Select(static role => "postgresql.authentication." + role).Append("raft"))
        {
            Needs(path, "second_password", "password");
        }

        Needs("restapi.authentication", "second_username", "second_password");
        Needs("ctl.authentication", "second_username", "second_password");

        void Needs(string path, string key, string needed)
        {
            var section = d.Section(path);
            if (NodeConfigurationReader.Text(section, key) is not null && NodeConfigurationReader.Text(section, needed) is null)
            {
                Conflict(problems, $"{path}.{key}", section[key], $"needs {path}.{needed}: set that key too, or remove this one");
            }
        }
    }

    private static void Addresses(SettingMap d, bool witness, ICollection<ConfigurationProblem> problems)
    {
        foreach (var (section, key, listen) in new[] { ("restapi", "connect_address", "listen"), ("postgresql", "connect_address", "listen") })
        {
            var map = d.Section(section);
            if (Endpoint.TryParse(SettingReader.Text(map[map[key] is null ? listen : key]), out var host, out var port)
                && host.Split(',').Any(h => new HostPort(h, port ?? 0).IsWildcard))
            {
                Conflict(problems, $"{section}.{key}", map[key] ?? map[listen], map[key] is null
                    ? $"is required because {section}.{listen} has a wildcard address ({host}); set an address that other nodes can reach"
                    : $"{host} is a wildcard address; set an address that other nodes can reach", map[key] is null ? ConfigurationProblemKind.Missing : ConfigurationProblemKind.OutOfRange);
            }
        }

        var postgres = d.Section("postgresql");
        if (!witness && SettingReader.Text(postgres["listen"])?.Trim() is [':', not ':', ..])
        {
            Conflict(problems, "postgresql.listen", postgres["listen"],
                "has no host, so PostgreSQL would listen on its unix socket only: write '*' before the port to listen on all addresses",
                ConfigurationProblemKind.OutOfRange);
        }

        if (NodeConfigurationReader.Address(postgres, "proxy_address") is { IsWildcard: true } proxy)
        {
            Conflict(problems, "postgresql.proxy_address", postgres["proxy_address"], $"{proxy} is a wildcard address; set an address that clients can reach",
                ConfigurationProblemKind.OutOfRange);
        }

        var ports = new List<(string Path, string Host, int Port, SettingValue At)>();
        foreach (var path in new[] { "restapi.listen", d.Find("raft.bind_addr") is null ? "raft.self_addr" : "raft.bind_addr", "postgresql.listen" })
        {
            if ((!witness || path != "postgresql.listen") && d.Find(path) is { } at && Endpoint.TryParse(SettingReader.Text(at), out var host, out var port)
                && (port ?? (path == "postgresql.listen" ? 5432 : null)) is { } number)
            {
                ports.Add((path, host, number, at));
            }
        }

        for (var i = 1; i < ports.Count; i++)
        {
            if (ports.Take(i).FirstOrDefault(p => new HostPort(p.Host, p.Port).Overlaps(new(ports[i].Host, ports[i].Port))) is { Path: { } other }
                && SharedPort(d.Section("raft"), ports[i].Path, other) is { } problem)
            {
                Conflict(problems, ports[i].Path, ports[i].At, $"uses port {ports[i].Port} that {other} uses too{problem}");
            }
        }
    }

    /// <summary>Null when the two may share a port: the API's and the group's, where a node is known by HTTP and must prove that it is one.</summary>
    private static string? SharedPort(SettingMap raft, string path, string other)
    {
        if (!path.StartsWith("raft.", StringComparison.Ordinal) || other != "restapi.listen")
        {
            return "";
        }

        return !string.Equals(SettingReader.Text(raft["transport"]), "http", StringComparison.OrdinalIgnoreCase)
            ? "; choose another port, or set raft.transport: http to share the port"
            : raft["tls"] is not SettingMap && SettingReader.Text(raft["password"]) is not { Length: > 0 }
                ? "; to share it, set raft.password or raft.tls on all nodes"
            : null;
    }

    private static void Tls(SettingMap d, ICollection<ConfigurationProblem> problems)
    {
        var api = d.Section("restapi");
        if (SettingReader.Text(api["verify_client"])?.ToLowerInvariant() is "optional" or "required")
        {
            foreach (var key in new[] { "certfile", "cafile" }.Where(k => SettingReader.Text(api[k]) is not { Length: > 0 }))
            {
                Conflict(problems, "restapi.verify_client", api["verify_client"], $"needs restapi.{key}");
            }
        }

        if (SettingReader.Text(api["ciphers"]) is { Length: > 0 } ciphers && CipherList.Read(ciphers).Problem is { } problem)
        {
            Conflict(problems, "restapi.ciphers", api["ciphers"], problem, ConfigurationProblemKind.OutOfRange);
        }

        foreach (var section in new[] { "restapi", "ctl" })
        {
            var map = d.Section(section);
            if (map["keyfile"] is { } key && map["certfile"] is null)
            {
                Conflict(problems, section + ".keyfile", key, $"needs {section}.certfile");
            }
        }
    }

    /// <summary>A text in a list of options is a whole one. What is none fails in initdb, again and again.</summary>
    private static void Options(SettingMap d, ICollection<ConfigurationProblem> problems)
    {
        string[] lists = ["bootstrap.initdb", .. new[] { "", "bootstrap.dcs." }.SelectMany(static at => new[] { at + "postgresql.basebackup", at + "postgresql.rewind" })];
        foreach (var (path, item) in lists.SelectMany(path => ((d.Find(path) as SettingList)?.Items ?? []).Select(item => (path, item))))
        {
            if (SettingReader.Text(item) is not { } text || OptionText().IsMatch(text)) continue;
            Conflict(problems, path, item, text.StartsWith('-') ? $"'{text}': write options without the dashes" : text.Contains(": ", StringComparison.Ordinal)
                ? $"'{text}' is read as one string, not as an option and its value: remove the surrounding quotes" : $"'{text}' is not an option ('name' or 'name: value')");
        }
    }

    private static void Unsupported(SettingMap d, ICollection<ConfigurationProblem> problems)
    {
        var tags = UnsupportedSettings.Of(LocalConfigurationSchema.Root.Known("tags")!, d.Section("tags"));
        foreach (var problem in tags.Concat(UnsupportedSettings.OfPostgresql(d.Section("postgresql"))))
        {
            problems.Add(problem);
        }
    }

    private static void Dynamic(SettingMap d, ICollection<ConfigurationProblem> problems, ICollection<string> notices)
    {
        var dcs = d.Section("bootstrap.dcs");
        var below = new List<ConfigurationProblem>();
        DynamicConfigurationRules.Check(dcs, below);
        below.AddRange(UnsupportedSettings.OfDynamic(dcs));
        var wrong = problems.Any(p => p.Path.StartsWith("bootstrap.dcs.", StringComparison.Ordinal));
        foreach (var problem in below)
        {
            if (!wrong || problem.Kind != ConfigurationProblemKind.Conflict)
            {
                problems.Add(problem with { Path = "bootstrap.dcs." + problem.Path });
            }
        }

        if (DynamicConfiguration.Parse(dcs).Configuration is { } read)
        {
            // What is refused here was not accepted by anybody.
            foreach (var notice in read.Notices.Take(ConfigurationProblem.MaxReported)
                .Where(notice => !below.Any(problem => notice.StartsWith(problem.Path + " ", StringComparison.Ordinal))))
            {
                notices.Add("bootstrap.dcs: " + notice);
            }
        }
    }

    [GeneratedRegex("^[A-Za-z0-9][A-Za-z0-9_-]*(?:=.*)?$")]
    private static partial Regex OptionText();
}
