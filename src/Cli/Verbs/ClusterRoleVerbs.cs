using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.StateMachine.Configuration;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary>
/// <c>demote-cluster</c> and <c>promote-cluster</c>: set or remove the section standby_cluster, then report what the nodes really do until
/// they are there. What counts is the role that the leader's PostgreSQL has, never the configuration.
/// </summary>
internal static class ClusterRoleVerbs
{
    private const double DefaultSeconds = 300;

    /// <summary>What is to become of the cluster.</summary>
    /// <param name="Section">The section standby_cluster; <c>null</c> to remove it.</param>
    /// <param name="Force">Ask nothing.</param>
    /// <param name="Patience">How long to wait for the nodes.</param>
    private sealed record Wish(SettingMap? Section, bool Force, TimeSpan Patience)
    {
        public bool IsDemotion => Section is not null;

        public string Verb => IsDemotion ? "demot" : "promot";

        /// <summary>Where the other site's WAL ends, to be waited for before a promotion.</summary>
        public string? Token { get; init; }

        public string TargetRole => IsDemotion ? "standby_leader" : "primary";
    }

    private sealed record Seen(string? Leader, string? Role, string? State, string? FormerState);

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        root.Subcommands.Add(Demote(client, terminal));
        root.Subcommands.Add(Promote(client, terminal));
    }

    private static Option<double?> Patience() => Values.Seconds("Stop waiting after this many seconds (default: 300)", "--timeout");

    private static Command Demote(ClientOptionSet client, Terminal terminal)
    {
        var (name, force, patience) = (ClusterVerb.ClusterName(), ClusterVerb.Force(), Patience());
        var host = new Option<string?>("--host") { Description = "Address of the remote node" };
        var port = Values.Integer("--port", "Port of the remote node");
        var restore = new Option<string?>("--restore-command") { Description = "Command to restore WAL records from the remote primary" };
        var slot = new Option<string?>("--primary-slot-name") { Description = "Name of the slot on the remote node to use for replication" };
        var command = new Command("demote-cluster", "Demote cluster to a standby cluster") { name, force, host, port, restore, slot, patience };
        command.SetAction((parsed, stop) =>
        {
            if (string.IsNullOrEmpty(parsed.GetValue(host)) && parsed.GetValue(port) is null or 0 && string.IsNullOrEmpty(parsed.GetValue(restore)))
            {
                throw new CliException("At least --host, --port or --restore-command should be specified");
            }

            var section = SettingMap.Empty;
            foreach (var (key, value) in new[] { ("host", parsed.GetValue(host)), ("primary_slot_name", parsed.GetValue(slot)),
                ("restore_command", parsed.GetValue(restore)) })
            {
                section = string.IsNullOrEmpty(value) ? section : section.With(key, new SettingScalar(value, SettingScalarKind.Text));
            }

            section = parsed.GetValue(port) is { } number and > 0
                ? section.With("port", new SettingScalar(number.ToString(CultureInfo.InvariantCulture), SettingScalarKind.Number))
                : section;
            return RunAsync(client, parsed, parsed.GetValue(name),
                new(section, parsed.GetValue(force), TimeSpan.FromSeconds(parsed.GetValue(patience) ?? DefaultSeconds)), terminal, stop);
        });
        return command;
    }

    private static Command Promote(ClientOptionSet client, Terminal terminal)
    {
        var (name, force, patience) = (ClusterVerb.ClusterName(), ClusterVerb.Force(), Patience());
        var token = new Option<string?>("--token")
        {
            Description =
            "Token printed by demote-cluster. Wait for all WAL of the demoted cluster before promoting", HelpName = "TOKEN"
        };
        var command = new Command("promote-cluster", "Promote cluster, make it run standalone") { name, force, patience, token };
        command.SetAction((parsed, stop) => RunAsync(client, parsed, parsed.GetValue(name),
            new(null, parsed.GetValue(force), TimeSpan.FromSeconds(parsed.GetValue(patience) ?? DefaultSeconds)) { Token = parsed.GetValue(token) }, terminal,
            stop));
        return command;
    }

    private static async Task<int> RunAsync(ClientOptionSet client, ParseResult parsed, string? name, Wish wish, Terminal terminal,
        CancellationToken cancellation)
    {
        var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, name, cancellation);
        using var opened = cluster;
        var leader = view.Leader is { } held ? ClusterView.Name(held) : throw new CliException($"Cluster has no leader, {wish.Verb}ion is not possible");
        var config = await cluster.ConfigAsync(cancellation);
        var isStandby = config["standby_cluster"] is SettingMap;
        if (isStandby == wish.IsDemotion && (await LookAsync(cluster, view, leader, cancellation)).Role == wish.TargetRole)
        {
            // Whoever lost the answer of the first time asks again for its token.
            if (wish.IsDemotion) await TellTokenAsync(cluster, view, terminal, cancellation);
            throw new CliException("Cluster is already in the required state");
        }

        terminal.Output.WriteLine("Current cluster topology");
        ClusterVerb.PrintMembers(view, terminal);
        if (!wish.Force && !terminal.Confirm($"Are you sure you want to {wish.Verb}e {view.Scope} cluster?"))
        {
            throw new CliException($"Aborted cluster {wish.Verb}ion");
        }

        if (!wish.IsDemotion)
        {
            var appliesLate = SettingReader.Text(config.Find("standby_cluster.recovery_min_apply_delay")) is { Length: > 0 };
            await SitePromotion.PrepareAsync(cluster, wish.Token, wish.Force, appliesLate, wish.Patience, terminal, cancellation);
        }

        // Whoever gives up waiting must not leave behind a wish by which the primary stops one day, when the archive has caught up or the pause is over.
        var interrupted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        PosixSignal[] signals = wish.IsDemotion ? [PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP] : [];
        PosixSignalRegistration[] registrations = [.. signals.Select(signal =>
            PosixSignalRegistration.Create(signal, context => context.Cancel = interrupted.TrySetResult()))];
        try
        {
            return await ChangeAsync(cluster, view, leader, ClusterView.Api(held), wish, interrupted.Task, terminal, cancellation);
        }
        finally
        {
            foreach (var registration in registrations) registration.Dispose();
        }
    }

    private static async Task<int> ChangeAsync(ClusterClient cluster, ClusterView view, string leader, Uri? api, Wish wish, Task interrupted, Terminal terminal,
        CancellationToken cancellation)
    {
        var body = SettingMap.Empty.With("standby_cluster", wish.Section ?? (SettingValue)new SettingNull());
        var answer = await cluster.Api.ChangeAsync(api, HttpMethod.Patch, "/config", body, cancellation);
        if (answer.Status != 200)
        {
            throw new CliException($"Failed to {wish.Verb}e {view.Scope} cluster: /config PATCH status code={answer.Status}, ({answer.Body.Trim()})");
        }

        await WaitAsync(cluster, view.Scope, leader, wish, interrupted, terminal, cancellation);
        view = await cluster.ReadAsync(cancellation);
        ClusterVerb.PrintMembers(view, terminal);
        if (wish.IsDemotion) await TellTokenAsync(cluster, view, terminal, cancellation);
        return 0;
    }

    private static async Task TellTokenAsync(ClusterClient cluster, ClusterView view, Terminal terminal, CancellationToken cancellation)
    {
        if (await SiteStatus.OfAsync(cluster, view.Leader, cancellation) is { Token: { } token })
        {
            terminal.Output.WriteLine(
                $"To promote the other cluster without data loss, run there: promote-cluster --token {token}");
        }
    }

    private static async Task WaitAsync(ClusterClient cluster, string scope, string former, Wish wish, Task interrupted, Terminal terminal,
        CancellationToken cancellation)
    {
        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            var seen = await TryLookAsync(cluster, former, cancellation);
            var now = DateTime.Now.ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture);
            // A former leader that crashed can only be rewound when the other site writes, which is promoted after this: it is not waited for.
            if (seen.Role == wish.TargetRole && seen.State == "running")
            {
                terminal.Output.WriteLine($"{now} cluster is successfully {wish.Verb}ed");
                return;
            }

            var previous = wish.IsDemotion && seen.Leader is not null && seen.Leader != former && seen.FormerState is not null
                ? $", previous leader state: '{seen.FormerState}'"
                : "";
            terminal.Output.WriteLine(
                $"{now} cluster is unlocked: {(seen.Leader is null ? "True" : "False")}, leader role: {seen.Role ?? "None"}, leader state: "
                    + $"{seen.State ?? "None"}{previous}");
            if (interrupted.IsCompleted || Stopwatch.GetElapsedTime(start) > wish.Patience)
            {
                throw await GiveUpAsync(cluster, scope, wish, interrupted.IsCompleted ? Stopwatch.GetElapsedTime(start) : wish.Patience, cancellation);
            }

            await Task.WhenAny(interrupted, Task.Delay(TimeSpan.FromSeconds(1), cancellation));
            cancellation.ThrowIfCancellationRequested();
        }
    }

    private static async Task<CliException> GiveUpAsync(ClusterClient cluster, string scope, Wish wish, TimeSpan waited, CancellationToken cancellation)
    {
        try
        {
            return await TakeBackAsync(cluster, scope, wish, waited, cancellation);
        }
        catch (CliException silence)
        {
            // The nodes go on with what was asked of them, also when nobody here hears of it any more.
            return new($"{silence.Message}\nCluster {scope} may still be {wish.Verb}ed. Run 'dr status' when its nodes are reachable."
                + (wish.IsDemotion ? " To undo the demotion, run 'promote-cluster'." : ""));
        }
    }

    /// <summary>
    /// A demotion that has not come to the stop of the primary is taken back; from there on, and of a promotion, there is nothing to take back.
    /// </summary>
    private static async Task<CliException> TakeBackAsync(ClusterClient cluster, string scope, Wish wish, TimeSpan waited, CancellationToken cancellation)
    {
        var (_, version) = await cluster.VersionedConfigAsync(cancellation);
        var view = await cluster.ReadAsync(cancellation);
        var after = $"after {waited.TotalSeconds:0.###} seconds";
        if (wish.IsDemotion && (await SiteStatus.OfAsync(cluster, view.Leader, cancellation))?.Follows == "demoting")
        {
            // Only what was seen: when the primary has stopped in this very moment the configuration has another version.
            var back = await cluster.Api.ChangeAsync(ClusterView.Api(view.Leader!), HttpMethod.Patch, "/config",
                SettingMap.Empty.With("standby_cluster", new SettingNull()), cancellation, version);
            return new($"Cluster {scope} has not stopped its primary {after}. " + (back.Status == 200
                ? "The demotion was cancelled and the configuration was reverted. Check the leader's agent log."
                : $"The demotion could not be cancelled (HTTP {back.Status}) and may still happen. Run 'dr status'."));
        }

        return new($"The configuration of cluster {scope} was changed, but the leader is not a {wish.TargetRole} {after}. "
            + (wish.IsDemotion ? "To undo the demotion, run 'promote-cluster'." : "Check 'list' and the leader's agent log."));
    }

    /// <summary>Nodes that cannot be asked for a moment go on with what was asked of them, and so does the waiting.</summary>
    private static async Task<Seen> TryLookAsync(ClusterClient cluster, string former, CancellationToken cancellation)
    {
        try
        {
            return await LookAsync(cluster, await cluster.ReadAsync(cancellation), former, cancellation);
        }
        catch (CliException)
        {
            return new(null, null, null, null);
        }
    }

    private static async Task<Seen> LookAsync(ClusterClient cluster, ClusterView view, string former, CancellationToken cancellation)
    {
        async Task<SettingMap?> StatusOf(ClusterMember? member) => member is not null && ClusterView.Api(member) is { } api
            ? (await cluster.Api.TryGetAsync(api, "/patroni", cancellation))?.Json as SettingMap : null;
        var leader = await StatusOf(view.Leader);
        var old = await StatusOf(view.Members.FirstOrDefault(m => ClusterView.Name(m) == former));
        return new(view.Leader is null ? null : ClusterView.Name(view.Leader), SettingReader.Text(leader?["role"]), SettingReader.Text(leader?["state"]),
            SettingReader.Text(old?["state"]));
    }
}
