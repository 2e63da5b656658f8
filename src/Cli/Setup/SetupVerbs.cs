using System.CommandLine;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Backups;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.Linux.Addresses;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Setup;

/// <summary><c>init</c>, <c>join</c> and <c>token</c>.</summary>
internal static class SetupVerbs
{
    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        root.Subcommands.Add(Init(client, terminal));
        root.Subcommands.Add(Join(client, terminal));
        root.Subcommands.Add(Token(client, terminal));
        root.Subcommands.Add(TlsVerbs.Create(client, terminal));
    }

    private static Command Init(ClientOptionSet client, Terminal terminal)
    {
        Argument<string> scope = ClusterVerb.RequiredClusterName();
        var options = new SetupOptions("Write the join token to this file instead of printing it");
        var adopt = new Option<bool>("--adopt") { Description = "Take over the PostgreSQL primary that is running on this machine" };
        Option<string?> dsn = SetupOptions.Text("--dsn", "DSN", "With --adopt: connection string for a superuser (default: the local socket)");
        Option<string?> locale = SetupOptions.Text("--locale", "LOCALE", $"Locale of the new databases (default: {NodeFile.DefaultLocale})");
        Option<bool> production = new("--production")
        { Description = "The default profile. With --adopt: also reject clients without TLS" };
        Option<string?> vip = SetupOptions.Text("--vip", "CIDR", "Virtual IP address that follows the primary, such as 10.0.0.10/24");
        Option<string?> endpoint = SetupOptions.Text("--endpoint", "NAME", "Host name or address of the load balancer that clients use");
        Option<bool> rejectPlain = new("--reject-plain")
        { Description = "With --adopt --production: continue although clients are connected without TLS" };
        Option<string?> standbyOf = SetupOptions.Text("--standby-of", "TOKEN",
            "Create a standby cluster of the cluster that has issued this token. With -, ask for the token, which hides it from other users");
        var command = new Command("init", "Create a cluster with this machine as its first node")
            { scope, production, vip, endpoint, adopt, dsn, rejectPlain, standbyOf, locale };
        options.AddTo(command);
        var source = new RebuildOptions();
        source.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            SetupChoices choices = options.Read(parsed, client);
            RecoveryChoice? recovery = source.Read(parsed, terminal);
            if (recovery is null) SetupOptions.Refuse(parsed, "without --from-repo", source.Related);
            else SetupOptions.Refuse(parsed, "with --from-repo", adopt, locale, standbyOf);
            if (parsed.GetValue(standbyOf) is not null) SetupOptions.Refuse(parsed, "with --standby-of", adopt, locale);
            if (!parsed.GetValue(production)) SetupOptions.Refuse(parsed, "without --production", rejectPlain);
            if (!parsed.GetValue(adopt)) SetupOptions.Refuse(parsed, "without --adopt", dsn, rejectPlain);
            else SetupOptions.Refuse(parsed, "with --adopt", [locale, .. options.OfPostgres.Where(static option => option.Name != "--port")]);
            if (choices is { Start: StartMode.None, TokenFile: not null })
                throw new CliException("--token-file cannot be used with --no-start, because only a running agent issues tokens.", 2);
            TokenIssuer.RequireReplaceable(choices.TokenFile);
            var request = new InitRequest(parsed.GetValue(scope)!, parsed.GetValue(adopt), parsed.GetValue(dsn), parsed.GetValue(locale))
            {
                IsProduction = parsed.GetValue(production),
                RejectsPlain = parsed.GetValue(rejectPlain),
                StandbyOf = parsed.GetValue(standbyOf) is { } token ? (ClusterJoin.ParseToken(token, terminal), client.Addresses(parsed)) : null,
                Endpoint = parsed.GetValue(endpoint) is var host && (host is null || TlsSettings.IsName(host)) ? host
                    : throw new CliException($"--endpoint needs {TlsSettings.NameRule}.", 2),
                Vip = parsed.GetValue(vip) is not { } text ? null : VirtualAddress.Parse(text)
                    ?? throw new CliException("--vip needs an unused address with a prefix length, such as 10.0.0.10/24.", 2),
            };
            await new ClusterInit(new(choices, terminal), request, recovery).RunAsync(stop);
            return 0;
        });
        return command;
    }

    private static Command Join(ClientOptionSet client, Terminal terminal)
    {
        var token = new Argument<string?>("TOKEN")
        {
            Description = "The token from 'init' or 'token'. Other users can see an argument, so omit it, or give -, to be asked for the token",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var options = new SetupOptions("Read the token from this file, and wait up to five minutes for the file");
        var witness = new Option<bool>("--witness") { Description = "Join as a witness: a voter without PostgreSQL" };
        var replace = new Option<bool>("--replace") { Description = "Take the place of the member with this name or address, after it has lost its disk" };
        var ignore = new Option<string[]>("--ignore")
        { Description = "Join although this check fails. Can be repeated", DefaultValueFactory = _ => [] }.OneOf(JoinChecks.Ignorable);
        var command = new Command("join", "Check this machine, and add it to a cluster") { token, witness, replace, ignore };
        options.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            SetupChoices choices = options.Read(parsed, client);
            if (parsed.GetValue(witness)) SetupOptions.Refuse(parsed, "with --witness", options.OfPostgres);
            string? text = parsed.GetValue(token);
            if (text is not null && choices.TokenFile is not null) throw new CliException("Use either TOKEN or --token-file.", 2);
            var request = new JoinArguments(text, parsed.GetValue(witness), parsed.GetValue(replace), parsed.GetValue(ignore)!, client.Addresses(parsed));
            await new ClusterJoin(new(choices, terminal), request).RunAsync(stop);
            return 0;
        });
        return command;
    }

    private static Command Token(ClientOptionSet client, Terminal terminal)
    {
        Option<TimeSpan?> lifetime = Values.Age("--ttl", "Validity of the token, such as 15m or 2d (default: 1h, at most 7d)");
        Option<int?> uses = Values.Integer("--uses", $"Number of nodes that may join with the token (default: {TokenIssuer.DefaultUses})");
        Option<string?> file = SetupOptions.Text("--token-file", "FILE", "Write the token to this file instead of printing it");
        var command = new Command("token", "Make a token with which further nodes join the cluster") { lifetime, uses, file };
        command.SetAction(async (parsed, stop) =>
        {
            (TimeSpan time, int count) = (parsed.GetValue(lifetime) ?? TokenIssuer.DefaultLifetime, parsed.GetValue(uses) ?? TokenIssuer.DefaultUses);
            if (time.TotalSeconds is < 1 or > IssuedToken.LongestSeconds) throw new CliException("--ttl must be between 1s and 7d.", 2);
            if (count is < 1 or > IssuedToken.MostUses) throw new CliException($"--uses must be between 1 and {IssuedToken.MostUses}.", 2);
            using SignedClient cluster = client.OpenSigned(parsed);
            string? path = SetupOptions.FullPath(parsed.GetValue(file));
            TokenIssuer.RequireReplaceable(path);
            string token = await TokenIssuer.IssueAsync(cluster, time, count, isPatient: path is not null, terminal, stop);
            if (path is null) terminal.Output.WriteLine(token);
            else TokenIssuer.Write(path, token);
            if (path is null && terminal.IsInteractive)
            {
                terminal.Error.WriteLine("Run 'sudo patroni-raft join' on the new machine, and enter this token. "
                    + $"Uses: {count}. Valid until {DateTime.UtcNow + time:u}.");
            }
            return 0;
        });
        return command;
    }
}
