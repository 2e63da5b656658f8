using System.CommandLine;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.StateMachine.Configuration;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>edit-config</c>: by options, files, standard input or an editor; refused when somebody else was quicker.</summary>
internal static class EditConfigVerb
{
    /// <summary>
    /// What the cluster does now, and verbs of their own change. With a version from a planned day nobody would take over any more, or the primary would follow
    /// whom the cluster followed then.
    /// </summary>
    private static readonly string[] OfNow = ["pause", "standby_cluster", "cluster_stopped"];

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var (name, force) = (ClusterVerb.ClusterName(), ClusterVerb.Force());
        var quiet = new Option<bool>("--quiet", "-q") { Description = "Do not show changes" };
        var set = new Option<string[]>("--set", "-s")
        { Description = "Set specific configuration value. Can be specified multiple times", DefaultValueFactory = _ => [] };
        var pg = new Option<string[]>("--pg", "-p")
        {
            Description = "Set specific PostgreSQL parameter value. Shorthand for -s postgresql.parameters. Can be specified multiple times",
            DefaultValueFactory = _ => []
        };
        var apply = new Option<string?>("--apply") { Description = "Apply configuration from file. Use - for stdin." };
        var replace = new Option<string?>("--replace") { Description = "Apply configuration from file, replacing existing configuration. Use - for stdin." };
        var history = new Option<bool>("--history") { Description = "Show the configuration history and change nothing" };
        var revert = new Option<long?>("--revert")
        {
            Description = "Revert to this version of the configuration (see --history)",
            HelpName = "VERSION",
            CustomParser = Values.WholeNumber<long>("--revert"),
        };
        var command = new Command("edit-config", "Edit cluster configuration")
            { name, ClusterVerb.Group(), quiet, set, pg, apply, replace, history, revert, force };
        root.Subcommands.Add(command);
        command.SetAction(async (parsed, stop) =>
        {
            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using var opened = cluster;
            if (parsed.GetValue(history))
            {
                terminal.Output.Write(ConfigHistoryTable.Render(view.Scope, await VersionsAsync(cluster, stop)));
                return 0;
            }

            var (before, version) = await cluster.VersionedConfigAsync(stop);
            ClusterClient.RequireUnmasked(before);
            var former = parsed.GetValue(revert) is { } wanted ? await FormerAsync(cluster, wanted, before, stop) : null;
            var changes = new ConfigChanges(parsed.GetValue(replace), parsed.GetValue(apply),
                [.. parsed.GetValue(set) ?? [], .. (parsed.GetValue(pg) ?? []).Select(p => "postgresql.parameters." + p.TrimStart())]);
            using var editor = changes.IsEmpty && former is null ? new ConfigEditor(view.Scope) : null;
            var edited = editor is null ? changes.ApplyTo(former ?? before, terminal.Input) : await editor.EditAsync(before, stop);
            var after = ParameterSpelling.InDocument(ConfigChanges.Plain(edited), before);
            var inEffect = await ReplacedLibraries.ShowInAsync(cluster.Api, view, before, after, stop);
            if (!Show(inEffect, after, parsed.GetValue(quiet), terminal))
            {
                return 0;
            }

            if (changes.FromInput && !parsed.GetValue(force))
            {
                terminal.Output.WriteLine("Use --force option to apply changes");
                return 0;
            }

            if (parsed.GetValue(force) || terminal.Confirm("Apply these changes?"))
            {
                var told = await SendAsync(cluster, view, after, version, editor, stop);
                terminal.Output.WriteLine("Configuration changed");
                var notices = DynamicConfiguration.ReadAccepted(SettingJson.Write(after)).Notices;
                // The node also knows what the change does not do as the cluster is now.
                var overridden = await IneffectiveChanges.FindAsync(cluster.Api, view, before, after, stop);
                foreach (var notice in notices.Concat(told.Except(notices.Select(SettingNotices.ForHeader))).Concat(overridden))
                {
                    terminal.Notes.WriteLine($"Note: {notice}");
                }
            }

            return 0;
        });
    }

    private static async Task<IReadOnlyList<ConfigVersionInfo>> VersionsAsync(ClusterClient cluster, CancellationToken cancellation) =>
        (await cluster.Api.GetAsync("/config/history", cancellation)).Require<ConfigHistoryResponse>().Versions;

    private static async Task<SettingMap> FormerAsync(ClusterClient cluster, long version, SettingMap present, CancellationToken cancellation)
    {
        var versions = await VersionsAsync(cluster, cancellation);
        if (versions.FirstOrDefault(one => one.Version == version) is not { } found)
        {
            throw new CliException(
                $"Version {version} is not in the configuration history. Available versions: "
                    + $"{string.Join(", ", versions.Select(static one => one.Version))}");
        }

        if (cluster.Api.ChangeReason.Length == 0)
        {
            cluster.Api.ChangeReason = $"back to version {version}";
        }

        return OfNow.Aggregate(WithPresentPasswords(found.Config, present),
            (config, key) => present[key] is { } now ? config.With(key, now) : config.Without(key));
    }

    /// <summary>The history has asterisks in place of each password, and they must not become the password.</summary>
    private static SettingMap WithPresentPasswords(SettingMap former, SettingMap present) =>
        former.Entries.Aggregate(former, (config, entry) => entry switch
        {
            { Key: "password" or "sslpassword", Value: SettingScalar } =>
                present[entry.Key] is { } now ? config.With(entry.Key, now) : config.Without(entry.Key),
            { Value: SettingMap below } =>
                config.With(entry.Key, WithPresentPasswords(below, present[entry.Key] as SettingMap ?? SettingMap.Empty)),
            _ => config,
        });

    private static bool Show(SettingMap before, SettingMap after, bool quiet, Terminal terminal)
    {
        var (old, changed) = (YamlText.Block(before), YamlText.Block(after));
        if (quiet || old == changed)
        {
            terminal.Output.Write(quiet ? "" : "Not changed\n");
            return old != changed;
        }

        foreach (var line in UnifiedDiff.Lines(old, changed))
        {
            terminal.Output.WriteLine(terminal.HasColors ? UnifiedDiff.ColorOf(line).On(line) : line);
        }

        return true;
    }

    /// <summary>Sends the configuration; returns what the node says about it.</summary>
    private static async Task<IReadOnlyList<string>> SendAsync(
        ClusterClient cluster, ClusterView view, SettingMap after, string? version, ConfigEditor? editor, CancellationToken cancellation)
    {
        // To a node with PostgreSQL, which checks the parameters.
        var checks = (view.Leader ?? view.Members.FirstOrDefault()) is { } member ? ClusterView.Api(member) : null;
        ApiAnswer answer;
        try
        {
            answer = await cluster.Api.ChangeAsync(checks, HttpMethod.Put, "/config", after, cancellation, version);
        }
        catch (CliException e) when (editor is not null)
        {
            throw new CliException(e.Message + editor.Keep(), e.ExitCode);
        }

        if (!answer.IsSuccess)
        {
            throw new CliException(
                (answer.Status == 412 ? "Config modification aborted due to concurrent changes" : $"{answer.Body.Trim()} (status {answer.Status})")
                    + editor?.Keep());
        }

        return answer.Notes;
    }
}
