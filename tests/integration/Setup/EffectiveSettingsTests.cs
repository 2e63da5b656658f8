using System.Text.Json;
using System.Text.RegularExpressions;
using Patroni.Raft.Postgres.Configuration;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>Compares <c>show-config --effective</c> with PostgreSQL's own answers, on a production cluster with backups.</summary>
public sealed class EffectiveSettingsTests
{
    [Fact]
    public Task Resolver_agrees_with_PostgreSQL_for_every_layer_and_role() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode primary, SetupNode standby) = (cluster["n1"], cluster["n2"]);
        SetupNode[] nodes = [primary, standby];
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. primary.Options]));
        await SetAsync("ttl=60");
        await cluster.MustAsync(["join", token, .. standby.Options]);

        foreach (SetupNode node in nodes)
            await File.AppendAllTextAsync(Path.Combine(node.Data, "postgresql.base.conf"), "work_mem = 5MB\nssl = off\n");
        await cluster.MustAsync("backup", "setup", "--repo", Directory.CreateDirectory($"{cluster.Root}/repo").FullName, "-c", primary.File);
        await AgreeAsync(nodes, ("work_mem", "file (postgresql.base.conf)"), ("ssl", "agent (managed TLS)"),
            ("shared_buffers", "agent (auto_tune)"), ("shared_preload_libraries", "agent (auto_tune)"),
            ("archive_command", "agent (backup setup)"), ("restore_command", "agent (backup setup)"));

        await ShowsTunedValuesAsync(cluster, standby);
        await ListsPendingTunedValueAsync(cluster, standby);

        await SetAsync([.. Values("parameters", "dynamic")]);
        await AgreeAsync(nodes, ("archive_command", "dynamic"), ("restore_command", "dynamic"));

        string custom = Path.Combine(cluster.Root, "custom.conf");
        await File.WriteAllTextAsync(custom, $"include '{standby.Data}/postgresql.base.conf'\n"
            + "archive_cleanup_command = 'true custom'\nrestore_command = 'false custom'\n");
        standby.Edit($$"""{"postgresql": {"custom_conf": "{{custom}}", "parameters": {"restore_command": "false local"} } }""");
        await cluster.MustAsync("reload", "main", standby.Name, "--force", "-c", primary.File);
        await AgreeAsync([standby], ("restore_command", "local"), ("archive_cleanup_command", "file (custom.conf)"));

        await SetAsync([.. Values("parameters_primary", "primary"), .. Values("parameters_replica", "replica"),
            "postgresql.pg_hba_replica=[host all all all scram-sha-256, host replication all all scram-sha-256]"]);
        await AgreeAsync([primary], ("archive_command", "dynamic (parameters_primary)"));
        await AgreeAsync([standby], ("archive_command", "dynamic (parameters_replica)"), ("restore_command", "dynamic (parameters_replica)"));

        foreach (SetupNode node in nodes)
        {
            foreach (string setting in (string[])["archive_command = 'true altered'", "ssl = on", "max_connections = 77"])
                await node.SqlAsync($"ALTER SYSTEM SET {setting}");
        }
        await SetAsync("postgresql.recovery_conf.restore_command=false recovery");
        await AgreeAsync(nodes, ("archive_command", "file (ALTER SYSTEM)"), ("ssl", "file (ALTER SYSTEM)"),
            ("restore_command", "dynamic (recovery_conf)"), ("max_connections", "default"));

        static string[] Values(string key, string mark) =>
            [$"postgresql.{key}.archive_command=true {mark}", $"postgresql.{key}.restore_command=false {mark}"];

        Task SetAsync(params string[] values) =>
            cluster.MustAsync(["edit-config", "--force", "-c", primary.File, .. values.SelectMany(value => new[] { "-s", value })]);

        async Task AgreeAsync(SetupNode[] asked, params (string Name, string Source)[] sources)
        {
            foreach (SetupNode node in asked)
            {
                List<string> differences = [];
                // A change reaches PostgreSQL some time after the command has returned.
                Exception? late = await Record.ExceptionAsync(() => Wait.UntilAsync($"the settings of {node.Name}", async () =>
                    (differences = await DifferencesAsync(cluster, node, sources)).Count == 0));
                Assert.True(late is null, $"{late?.Message}\n{string.Join('\n', differences)}");
            }
        }
    });

    private static async Task<List<string>> DifferencesAsync(SetupCluster cluster, SetupNode node, (string Name, string Source)[] sources)
    {
        string table = (await cluster.MustAsync("show-config", "--effective", "-c", node.File)).Output;
        Assert.All(table.Split('\n'), static line => Assert.InRange(line.Length, 0, 140));
        const string Cells = @" +\| (?<value>.*)\| (?<source>[^|\n]*)\|";
        static string Joined(Group lines) => string.Concat(lines.Captures.Select(static line => line.Value.TrimEnd())).Trim();
        Dictionary<string, (string Value, string Source)> Rows(string prefix) => Regex
            .Matches(table, $@"(?m)^\| {prefix}\.(\S+){Cells}(?:\n\|{Cells})*$")
            .ToDictionary(row => row.Groups[1].Value, row => (Joined(row.Groups["value"]), Joined(row.Groups["source"])));
        var parameters = Rows("postgresql.parameters");
        List<string> differences = [.. from one in sources
                                       let shown = parameters.GetValueOrDefault(one.Name).Source
                                       where shown != one.Source
                                       select $"{one.Name} comes from {shown} instead of {one.Source}"];

        var server = JsonSerializer.Deserialize<Dictionary<string, string[]>>((await node.SqlAsync(
            "SELECT json_object_agg(lower(name), ARRAY[source, current_setting(name), vartype, unit, setting]) FROM pg_settings"))!)!;
        foreach ((string name, string[] known) in server)
        {
            if (Regex.IsMatch(name, "^(primary_conninfo|primary_slot_name|recovery_target.*)$")) continue;
            bool agrees = parameters.TryGetValue(name, out var row)
                ? known[1].Trim().Equals(row.Value, StringComparison.OrdinalIgnoreCase)
                    || (known[3] is not null && ParameterValue.Same(known[2], known[3], known[4], row.Value))
                : known[0] is not ("configuration file" or "command line");
            if (!agrees) differences.Add($"{name} is listed as '{row.Value}', but SHOW says '{known[1]}'");
        }

        string? rules = await node.SqlAsync("""
            SELECT string_agg(concat_ws(' ', type, database[1], user_name[1], address, auth_method), ';' ORDER BY line_number)
            FROM pg_hba_file_rules
            """);
        var listed = Rows("pg_hba").Values;
        if (string.Join(';', listed.Select(rule => rule.Value)) != rules || listed.First().Source != "agent (managed TLS)"
            || listed.Any(rule => rule.Source.StartsWith("file", StringComparison.Ordinal)))
            differences.Add($"the rules are listed as {string.Join(';', listed)}, but PostgreSQL has {rules}");
        return differences;
    }

    /// <summary>A tuned value is in no configuration, and only PostgreSQL's files have it.</summary>
    private static async Task ListsPendingTunedValueAsync(SetupCluster cluster, SetupNode node)
    {
        await Wait.UntilAsync("the standby", node.StreamsAsync);
        string? tuned = await node.SqlAsync("SHOW shared_buffers");
        await cluster.MustAsync("edit-config", "--force", "-c", node.File, "-s", "auto_tune=false");
        await ListsAsync($"shared_buffers: {tuned}->128MB");
        await cluster.MustAsync("restart", "main", node.Name, "--force", "-c", node.File);
        await cluster.MustAsync("edit-config", "--force", "-c", node.File, "-s", "auto_tune=true");
        string? written = await Wait.ForAsync("the tuned value", () => node.SqlAsync(
            "SELECT setting FROM pg_file_settings WHERE name = 'shared_buffers' AND setting <> '128MB'"));
        await ListsAsync($"shared_buffers: 128MB->{written}");
        await cluster.MustAsync("restart", "main", node.Name, "--force", "-c", node.File);

        Task ListsAsync(string reason) => Wait.UntilAsync(reason, async () =>
            (await cluster.MustAsync("list", "-c", node.File)).Output.Contains(reason, StringComparison.Ordinal));
    }

    /// <summary>The diff of a change and the blame for a failed start both begin with the values of auto_tune.</summary>
    private static async Task ShowsTunedValuesAsync(SetupCluster cluster, SetupNode node)
    {
        string[] edit = ["edit-config", "--force", "-c", node.File, "-p"];
        Printed diff = await cluster.MustAsync([.. edit, "shared_preload_libraries=auto_explain"]);
        Assert.Matches("(?m)^- +shared_preload_libraries: pg_stat_statements$", diff.Output);
        await cluster.MustAsync([.. edit, "shared_preload_libraries="]);

        await node.SqlAsync("ALTER SYSTEM SET huge_pages = on");
        await cluster.RefusedAsync("huge_pages", ["restart", "main", node.Name, "--force", "-c", node.File]);
        await Wait.UntilAsync("the problem", async () => (await StatusAsync()).Contains("did not start with huge_pages"));
        Assert.DoesNotContain("shared_buffers = ", await StatusAsync());
        await node.SqlAsync("ALTER SYSTEM RESET huge_pages");
        await Wait.UntilAsync("the end of the problem", async () => !(await StatusAsync()).Contains("did not start"));

        async Task<string> StatusAsync() => (await node.GetAsync("/patroni")).Body;
    }
}
