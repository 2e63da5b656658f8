using System.CommandLine;
using System.Globalization;
using System.Text.RegularExpressions;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Operations;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>restart</c>, with patronictl's questions in its order.</summary>
internal static partial class RestartVerb
{
    private const string RollingChooses = "--rolling chooses the members itself. Omit the member names, --role and --any.";

    private sealed record Wish(bool Any, string? Scheduled, string? Version, bool Pending, string? Timeout, bool Force);

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var (name, members, role, force) = (ClusterVerb.ClusterName(), ClusterVerb.MemberNames(),
            MemberSelection.RoleOption("Restart only members with this role"), ClusterVerb.Force());
        var any = new Option<bool>("--any") { Description = "Restart a single member only" };
        var scheduled = new Option<string?>("--scheduled") { Description = "Timestamp of a scheduled restart in unambiguous format (e.g. ISO 8601)" };
        var version = new Option<string?>("--pg-version") { Description = "Restart if the PostgreSQL version is less than provided (e.g. 9.5.2)" };
        var pending = new Option<bool>("--pending") { Description = "Restart if pending" };
        var timeout = new Option<string?>("--timeout") { Description = "Return error and fail over if necessary when restarting takes longer than this." };
        var rolling = new Option<bool>("--rolling")
        { Description = "Restart one member at a time in a safe order, and move the primary by a switchover. --timeout then limits each step (default: 300 s)" };
        var drain = new Option<string?>("--drain")
        { Description = "With --rolling: how long a replica fails its health checks before it restarts (default: 10 s)", HelpName = "SECONDS" };
        var check = OperationDisplay.Check();
        var command = new Command("restart", "Restart cluster member")
            { name, members, ClusterVerb.Group(), role, any, scheduled, version, pending, timeout, force, rolling, drain, check };
        root.Subcommands.Add(command);
        command.SetAction(async (parsed, stop) =>
        {
            var isRolling = parsed.GetValue(rolling);
            if (isRolling && (parsed.GetValue(members) is [_, ..] || parsed.GetValue(any) || parsed.GetValue(role) is not (null or "any")))
            {
                throw new CliException(RollingChooses);
            }

            if (!isRolling && (parsed.GetValue(check) || parsed.GetValue(drain) is not null))
            {
                throw new CliException("--check and --drain need --rolling.");
            }

            var (cluster, view, named) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), parsed.GetValue(members), stop);
            using var opened = cluster;
            if (isRolling)
            {
                if (named.Length > 0) throw new CliException(RollingChooses);
                var goal = new RollingRestartParameters(parsed.GetValue(pending), parsed.GetValue(version), ClusterVerb.Scheduled(parsed.GetValue(scheduled)));
                goal = goal with { Drain = Seconds(parsed, drain) ?? goal.Drain, Timeout = Seconds(parsed, timeout) };
                return await RollingRestart.RunAsync(cluster, view, goal, parsed.GetValue(check), parsed.GetValue(force), terminal, stop);
            }

            var chosen = MemberSelection.Choose(view, named, parsed.GetValue(role) ?? "any", parsed.GetValue(force), "restart",
                terminal);
            var wish = new Wish(parsed.GetValue(any), parsed.GetValue(scheduled), parsed.GetValue(version), parsed.GetValue(pending), parsed.GetValue(timeout),
                parsed.GetValue(force));
            var (body, targets) = Complete(wish, view, chosen, terminal);
            if (!wish.Force) await new Confirmation(cluster, view, terminal).RequireUnchangedAsync(stop);
            var reliesOnRoles = !wish.Force || parsed.GetValue(role) is not (null or "any");
            return await MemberSelection.ForEachAsync(targets, async member =>
            {
                if (!reliesOnRoles || !await HasBecomeLeaderAsync(cluster, view, member, stop))
                    return await RestartAsync(cluster, view, member, body, wish.Force, terminal, stop);
                terminal.Output.WriteLine($"Failed: restart for member {member}, which has become the leader since it was chosen. "
                    + "To restart the leader, repeat the command for that member.");
                return false;
            }, "restart", terminal);
        });
    }

    /// <summary>The restarts of the earlier members take time, and can cause a failover themselves.</summary>
    private static async Task<bool> HasBecomeLeaderAsync(ClusterClient cluster, ClusterView shown, string member, CancellationToken cancellation) =>
        shown.Leader?.Name != member && (await cluster.ReadAsync(cancellation)).Leader?.Name == member;

    internal static double? Seconds(ParseResult parsed, Option<string?> option) => parsed.GetValue(option) is { } text
        ? SettingReader.Milliseconds(new SettingScalar(text, SettingScalarKind.Text)) / 1000d
            ?? throw new CliException($"Invalid value for '{option.Name}': '{text}' is not a duration such as 30 or 5min.")
        : null;

    private static (SettingMap Body, IReadOnlyList<string> Targets) Complete(Wish wish, ClusterView view, IReadOnlyList<string> chosen, Terminal terminal)
    {
        var text = wish.Scheduled;
        if (text is null && !wish.Force)
        {
            var nextHour = DateTime.Now.AddHours(1).ToString("yyyy-MM-ddTHH:mm", CultureInfo.InvariantCulture);
            text = terminal.Prompt($"When should the restart take place (e.g. {nextHour}) ", "now");
        }

        var at = ClusterVerb.Scheduled(text);
        var body = wish.Pending ? SettingMap.Empty.With("restart_pending", new SettingScalar("true", SettingScalarKind.Boolean)) : SettingMap.Empty;
        if (wish.Pending && at is null)
        {
            chosen = [.. chosen.Where(c => MemberSelection.Find(view, c).PendingRestart == true)];
        }

        chosen = wish.Any && chosen.Count > 1 ? [chosen[Random.Shared.Next(chosen.Count)]] : chosen;
        if (RollingRestart.WrongOrder(view, chosen) is { } wrong)
        {
            terminal.Error.WriteLine($"Warning: {wrong}. 'restart --rolling --pending' uses the right order.");
        }

        foreach (var impact in chosen.Select(name => MemberSelection.Find(view, name).Raft?.RestartImpact).OfType<string>())
        {
            terminal.Error.WriteLine($"Warning: {impact}.");
        }

        Confirm(wish, at, chosen, terminal);
        var version = wish.Version ?? (wish.Force ? "" : terminal.Prompt("Restart if the PostgreSQL version is less than provided (e.g. 9.5.2) ", ""));
        if (version.Length > 0)
        {
            body = body.With("postgres_version", new SettingScalar(Checked(version), SettingScalarKind.Text));
        }

        if (at is { } time)
        {
            if (view.IsPaused)
            {
                throw new CliException("Can't schedule restart in the paused state");
            }

            body = body.With("schedule", new SettingScalar(ClusterVerb.IsoFormat(time), SettingScalarKind.Text));
        }

        return (wish.Timeout is null ? body : body.With("timeout", new SettingScalar(wish.Timeout, SettingScalarKind.Text)), chosen);
    }

    private static void Confirm(Wish wish, DateTimeOffset? at, IReadOnlyList<string> chosen, Terminal terminal)
    {
        if (at is null)
        {
            MemberSelection.Confirm(chosen, wish.Force, "restart", terminal);
        }
        else if (!wish.Force && !terminal.Confirm(wish.Pending
            ? "The nodes needing a restart will be identified at the scheduled time, and might be different from the ones showing pending restart right now. "
                + "Is this fine?"
            : $"Are you sure you want to schedule restart of members {string.Join(", ", chosen)} at "
                + $"{at.Value.ToString("yyyy-MM-dd HH:mm:sszzz", CultureInfo.InvariantCulture)}?"))
        {
            throw new CliException("Aborted scheduled restart");
        }
    }

    private static string Checked(string version)
    {
        if (!Numbers().IsMatch(version))
        {
            throw new CliException($"Invalid PostgreSQL version: {version}");
        }

        // 10 and later have two numbers, what came before has three.
        var parts = version.Split('.');
        return parts.Length == 3 || (parts.Length == 2 && (parts[0].Length > 1 && parts[0][0] != '0'))
            ? version : throw new CliException($"Invalid PostgreSQL version format: X.Y or X.Y.Z is accepted: {version}");
    }

    /// <summary>False when the member refused. That it does not meet the conditions of --pg-version and --pending is an answer, no failure.</summary>
    private static async Task<bool> RestartAsync(ClusterClient cluster, ClusterView view, string member, SettingMap body, bool force, Terminal terminal,
        CancellationToken cancellation)
    {
        var api = MemberSelection.Api(view, member);
        if (body["schedule"] is not null && force && MemberSelection.Find(view, member).ScheduledRestart is not null)
        {
            MemberSelection.Report(await cluster.Api.ChangeOnlyAsync(api, HttpMethod.Delete, "/restart", null, cancellation), member, "flush scheduled restart",
                terminal, silentSuccess: true);
        }

        var answer = await Busy.WhileAsync($"restarting {member}", () => cluster.Api.ChangeOnlyAsync(api, HttpMethod.Post, "/restart", body, cancellation),
            terminal);
        terminal.Output.WriteLine(answer.Status switch
        {
            200 => $"Success: restart on member {member}",
            202 => $"Success: restart scheduled on member {member}",
            409 => $"Failed: another restart is already scheduled on member {member}",
            _ => $"Failed: restart for member {member}, status code={answer.Status}, ({answer.Body})",
        });
        if (answer.Status == 200 && answer.Body.Trim() is not (RequestTracker.Restarted or ""))
        {
            terminal.Error.WriteLine($"Warning: {member}: {answer.Body.Trim()}.");
        }

        return answer is { Status: 200 or 202 } or { Code: ReplyCodes.RestartNotNeeded };
    }

    [GeneratedRegex(@"^[0-9]+(\.[0-9]+)*$", RegexOptions.CultureInvariant)]
    private static partial Regex Numbers();
}
