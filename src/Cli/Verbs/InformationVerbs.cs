using System.CommandLine;
using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.StateMachine.Configuration;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>history</c>, <c>version</c> and <c>dsn</c>.</summary>
internal static class InformationVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        root.Subcommands.Add(History(client, terminal));
        root.Subcommands.Add(VersionOf(client, terminal));
        root.Subcommands.Add(Dsn(client, terminal));
    }

    /// <summary>15.18 for 150018, 9.6.2 for 90602.</summary>
    internal static string PostgresVersion(long number) => number < 100_000
        ? string.Create(CultureInfo.InvariantCulture, $"{number / 10_000}.{number / 100 % 100}.{number % 100}")
        : string.Create(CultureInfo.InvariantCulture, $"{number / 10_000}.{number % 10_000}");

    private static Command History(ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var format = ListVerbs.FormatOption();
        var command = new Command("history", "Show the history of failovers/switchovers") { name, ClusterVerb.Group(), format };
        command.SetAction(async (parsed, stop) =>
        {
            var (cluster, _) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using var opened = cluster;
            var history = (await cluster.Api.GetAsync("/history", stop)).Require<IReadOnlyList<HistoryRow>>();
            terminal.Output.Write(HistoryTable.Render(history, parsed.GetValue(format)!));
            return 0;
        });
        return command;
    }

    private static Command VersionOf(ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var members = ClusterVerb.MemberNames();
        var command = new Command("version", "Output version of patronictl command or a running Patroni instance") { name, members, ClusterVerb.Group() };
        command.SetAction(async (parsed, stop) =>
        {
            terminal.Output.WriteLine("patronictl version " + ProgramVersion.Current);
            if (parsed.GetValue(name) is not { } wantedCluster)
            {
                return 0; // Only a cluster that is named is asked, as in patronictl.
            }

            terminal.Output.WriteLine();
            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, wantedCluster, stop);
            using var opened = cluster;
            var wanted = parsed.GetValue(members) ?? [];
            var asked = view.Members.Where(m => ClusterView.Api(m) is not null && (wanted.Length == 0 || wanted.Contains(m.Name))).ToList();
            var replies = await Task.WhenAll(asked.Select(m => cluster.AskStatusAsync(m, stop)));
            foreach (var (member, reply) in asked.Zip(replies))
            {
                var status = reply.As<StatusResponse>();
                // Scripts read the line in patronictl's format.
                var agent = terminal.IsInteractive && status?.Raft?.Version is { Length: > 0 } own ? $" (patroni-raft {own})" : "";
                terminal.Output.WriteLine($"{member.Name}: {Versions(status, reply.Denial)}{agent}");
            }

            return 0;
        });
        return command;
    }

    private static string Versions(StatusResponse? status, string? denial)
    {
        var postgres = status?.ServerVersion is { } number and > 0 ? " PostgreSQL " + PostgresVersion(number) : "";
        return status is null ? $"failed to get version: {denial ?? "no response"}" : $"Patroni {status.Patroni?.Version}{postgres}";
    }

    private static Command Dsn(ClientOptionSet client, Terminal terminal)
    {
        var name = ClusterVerb.ClusterName();
        var role = MemberSelection.RoleOption("Give a dsn of any member with this role");
        var member = new Option<string?>("--member", "-m") { Description = "Generate a dsn for this member" };
        var all = new Option<bool>("--all")
        { Description = "Print a multi-host URI of all members, which stays valid after a failover" };
        var driver = new Option<string?>("--driver")
        { Description = "Print a connection string for an application, with TLS and timeouts" }.OneOf(ConnectionStrings.Drivers);
        var unpooled = new Option<bool>("--unpooled")
        { Description = "With --driver: bypass PgBouncer, for dumps and migrations" };
        var command = new Command("dsn", "Generate a dsn for the provided member, defaults to a dsn of the leader")
            { name, role, member, all, driver, unpooled, ClusterVerb.Group() };
        command.SetAction(async (parsed, stop) =>
        {
            if (parsed.GetValue(role) is not null && parsed.GetValue(member) is not null)
            {
                throw new CliException("--role and --member are mutually exclusive options");
            }

            if (parsed.GetValue(unpooled) && parsed.GetValue(driver) is null)
                throw new CliException("--unpooled needs --driver, such as --driver libpq.", 2);

            var named = parsed.GetValue(member);
            if (named is not null && parsed.GetValue(all))
            {
                throw new CliException("--all and --member are mutually exclusive options");
            }

            var (cluster, view) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using var opened = cluster;
            if (parsed.GetValue(driver) is { } chosen)
            {
                if (parsed.GetValue(all) || named is not null || parsed.GetValue(role) is not null)
                    throw new CliException("--driver cannot be used with --all, --member or --role.", 2);
                using SignedClient signed = client.OpenSigned(parsed);
                ConnectionStrings strings = ConnectionStrings.Of(
                    await new TlsRollout(signed.Found, terminal).ReadAsync(stop), pooled: !parsed.GetValue(unpooled));
                long ttlMs = DynamicConfiguration.ReadAccepted(SettingJson.Write(await cluster.VisibleConfigAsync(stop))).TtlMs;
                terminal.Output.WriteLine(strings.For(chosen, ttlMs));
                return 0;
            }

            if (parsed.GetValue(all))
            {
                terminal.Output.WriteLine(UriOfAll(view, parsed.GetValue(role) ?? "leader"));
                return 0;
            }

            var candidates = MemberSelection.WithRole(view, named is null ? parsed.GetValue(role) ?? "leader" : "any");
            var found = view.Members.FirstOrDefault(m => candidates.Contains(m.Name) && (named is null || m.Name == named))
                ?? throw new CliException("Can not find a suitable member");
            terminal.Output.WriteLine($"host={found.Host} port={found.Port}");
            return 0;
        });
        return command;
    }

    /// <summary>
    /// Members that are down now are in it too: one of them may lead when a client connects next. Who has the role now comes first and is tried first.
    /// </summary>
    private static string UriOfAll(ClusterView view, string role)
    {
        var wanted = role switch
        {
            "any" => "any",
            "replica" or "standby" => "standby",
            // The older word for a primary: libpq knows it since version 10.
            _ when role != "standby-leader" && (role == "primary" || view.Leader is not { } leader || leader.Role != "standby_leader") =>
                "read-write",
            _ => throw new CliException("A multi-host URI cannot select the standby leader. Omit --all."),
        };
        var hosts = view.All.Where(static m => m.Host is { Length: > 0 })
            .OrderBy(m => wanted == "any" ? 0 : (m == view.Leader) == (wanted == "read-write") ? 0 : 1)
            .Select(static m => $"{InUri(m.Host!)}:{m.Port}").ToList();
        return hosts.Count > 0
            ? $"postgresql://{string.Join(',', hosts)}/?target_session_attrs={wanted}"
            : throw new CliException("Can not find a suitable member");
    }

    private static string InUri(string host) => host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;
}
