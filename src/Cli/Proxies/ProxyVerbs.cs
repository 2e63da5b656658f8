using System.CommandLine;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Cli.Proxies;

/// <summary><c>proxy setup</c>, <c>proxy update</c> and <c>proxy remove</c>.</summary>
internal sealed class ProxyVerbs(ClientOptionSet client, Terminal terminal)
{
    private readonly Argument<string?> token = new("TOKEN")
    {
        Description = "A token from 'token', or - to be asked for it. Without the argument, the command asks if it needs a token",
        Arity = ArgumentArity.ZeroOrOne,
    };
    private readonly Option<bool> pooler = new("--pgbouncer") { Description = "Also set up PgBouncer, which hides switchovers from clients" };
    private readonly Option<bool> ownUnits = new("--own-units")
    { Description = "Move a proxy from version 0.5.0 to its own systemd units. This interrupts its clients" };
    private readonly Option<bool> print = new("--print") { Description = "Only print the files, and change nothing" };
    private readonly Option<string?> fallback = new Option<string?>("--replica-fallback")
    { Description = "Where the port for the replicas leads while no replica is current (default: none)" }.OneOf(["primary", "none"]);
    private readonly Option<string?> balance = new Option<string?>("--replica-balance")
    {
        Description = "Choose the replica with the fewest sessions, or one replica for each client host (default: leastconn)",
    }.OneOf(["leastconn", "source"]);
    private readonly Option<string?>
        address = SetupOptions.Text("--address", "HOST", "Address under which the members reach this machine"),
        endpoint = SetupOptions.Text("--endpoint", "NAME", "Name that clients use (default: the cluster's endpoint, or the address)"),
        roots = SetupOptions.Text("--ca-file", "FILE", "CA of the members' certificates, if these are your own"),
        directory = SetupOptions.Text("--directory", "DIR", "Write all files to this directory, and start no service"),
        scope = SetupOptions.Text("--cluster", "NAME", "The cluster to update, if this machine is a proxy for several");
    private readonly Option<int?>
        port = Values.Integer("--port", "Port for the primary (default: 5000)"),
        replicaPort = Values.Integer("--replica-port", "Port for the replicas (default: 5001)"),
        statusPort = Values.Integer("--status-port", "Port for health checks of the proxy (default: 7000)"),
        poolerPort = Values.Integer("--pgbouncer-port", $"Port of PgBouncer (default: {ProxyPlan.DefaultPoolerPort}). Implies --pgbouncer");

    public Command Create()
    {
        var setup = new Command("setup", "Set up or update HAProxy, and optionally PgBouncer, on this machine")
        {
            token, pooler, endpoint, address, port, replicaPort, fallback, balance, statusPort, poolerPort, roots, directory,
            scope, ownUnits, print,
        };
        setup.SetAction(SetUpAsync);

        var update = new Command("update", "Update the proxies on this machine if their clusters have changed. A timer runs this")
            { directory };
        update.SetAction(UpdateAsync);

        var removed = new Argument<string>("ADDRESS") { Description = "The address of the proxy" };
        var remove = new Command("remove", "Remove a proxy from the cluster. Run this on a member") { removed };
        remove.SetAction((parsed, stop) => RemoveAsync(parsed, NameOf(parsed.GetValue(removed), "ADDRESS")!, stop));
        return new("proxy", "Give applications one address, with HAProxy and PgBouncer")
            { setup, ProxyListVerb.Create(client, terminal), ProxySessionsVerb.Create(client, terminal), update, remove };
    }

    private static string? NameOf(string? text, string option) => text is null || TlsSettings.IsName(text)
        ? text?.ToLowerInvariant()
        : throw new CliException($"{option} needs {TlsSettings.NameRule}.", 2);

    /// <summary>Takes only the certificates, because the file may also contain a key.</summary>
    private static string ReadRoots(string path)
    {
        var found = new X509Certificate2Collection();
        try
        {
            if (RegularFile.SizeOf(path) < 1 << 20) found.ImportFromPem(File.ReadAllText(path));
        }
        catch (CryptographicException)
        {
            found.Clear();
        }
        return found.Count > 0 ? found.ExportCertificatePems() + "\n"
            : throw new CliException($"--ca-file: {path} is not a PEM file with certificates.", 2);
    }

    private async Task SetUpAsync(ParseResult parsed, CancellationToken cancellation)
    {
        string? target = TargetOf(parsed), name = NameOf(parsed.GetValue(endpoint), "--endpoint");
        if (target is not null) SetupOptions.Refuse(parsed, "with --directory", ownUnits);
        using IDisposable? exclusive = parsed.GetValue(print) ? null : await LockAsync(target, cancellation);

        ProxyClient cluster = Connect(parsed, target);
        ProxyPlan plan = Choose(parsed, ProxyPlan.Load(ProxyFiles.PlanFileOf(cluster.Scope, target)) ?? new());
        if (plan.Address.Length == 0)
        {
            string own = await AddressChoice.TowardsAsync(cluster.FirstNode, cancellation);
            // On a member, this command may reach the cluster through loopback.
            ProxyReply described = await cluster.SendAsync(new(ProxyStep.Describe, own), cancellation);
            plan = plan with { Address = await AddressChoice.TowardsAsync(new(described.Members[0].ApiUrl), cancellation) };
        }
        if (plan.PoolerPort != 0) plan = plan with { PoolerVersion = await ProxyFiles.ReadPoolerVersionAsync(cancellation) };
        ProxyFiles files = await ProxyFiles.FindAsync(cluster.Scope, plan, target, parsed.GetValue(ownUnits), cancellation);
        await new ProxySetup(cluster, files, terminal).RunAsync(name, parsed.GetValue(print), cancellation);
    }

    /// <summary>A failure of one cluster does not keep the others from their updates. A wait is no failure.</summary>
    private async Task<int> UpdateAsync(ParseResult parsed, CancellationToken cancellation)
    {
        string? target = TargetOf(parsed);
        using IDisposable? exclusive = await LockAsync(target, cancellation);
        string[] paths = ProxyPlan.FilesIn(target);
        if (paths.Length == 0) throw new CliException("This machine has no proxy. Run 'patroni-raft proxy setup' first.");

        int status = 0;
        foreach (string path in paths)
        {
            try
            {
                if (ProxyPlan.Load(path) is not { Tokens: not null } plan || plan.ParseTokens() is not [var first, ..] tokens)
                    throw new CliException("The file is damaged, or from version 0.5.0. Run 'patroni-raft proxy setup' for this cluster once.");
                ProxyFiles files = await ProxyFiles.FindAsync(first.Scope, plan, target, wantsOwnUnits: false, cancellation);
                var cluster = new ProxyClient(tokens, [.. client.Addresses(parsed), .. plan.Members ?? []], terminal);
                if (await new ProxyUpdate(cluster, files, terminal).RunAsync(cancellation) is { } reason)
                    terminal.Output.WriteLine($"The proxy for {first.Scope} was not checked. {reason}");
            }
            catch (Exception error) when (error is CliException or IOException or UnauthorizedAccessException)
            {
                terminal.Error.WriteLine($"Error: The proxy of {path} was not updated. {ErrorText.Of(error)}");
                status = 1;
            }
        }
        return status;
    }

    private string? TargetOf(ParseResult parsed) => SetupOptions.FullPath(parsed.GetValue(directory)) is var target
        && target?.Any(static letter => letter == '\'' || char.IsControl(letter)) == true
        ? throw new CliException("--directory must not contain a quote or a control character.", 2)
        : target;

    private async Task<IDisposable?> LockAsync(string? target, CancellationToken cancellation) => target is not null ? null
        : Environment.IsPrivilegedProcess && AgentService.HasSystemd ? await ProxyTimer.LockAsync(terminal, cancellation)
        : throw new CliException("The services need root and systemd. Use sudo, or write only the files with --directory DIR.");

    private ProxyPlan Choose(ParseResult parsed, ProxyPlan stored)
    {
        int? Port(Option<int?> option) => parsed.GetValue(option) is (null or (> 0 and <= ushort.MaxValue)) and var value ? value
            : throw new CliException($"{option.Name} must be between 1 and {ushort.MaxValue}.", 2);

        ProxyPlan plan = stored with
        {
            Address = NameOf(parsed.GetValue(address), "--address") ?? stored.Address,
            Port = Port(port) ?? stored.Port,
            ReplicaPort = Port(replicaPort) ?? stored.ReplicaPort,
            StatusPort = Port(statusPort) ?? stored.StatusPort,
            PoolerPort = Port(poolerPort) ?? (stored.PoolerPort == 0 && parsed.GetValue(pooler) ? ProxyPlan.DefaultPoolerPort : stored.PoolerPort),
            FallsBack = parsed.GetValue(fallback) is { } choice ? choice == "primary" : stored.FallsBack,
            BalancesBySource = parsed.GetValue(balance) is { } method ? method == "source" : stored.BalancesBySource,
            OwnRoots = parsed.GetValue(roots) is { } file ? ReadRoots(file) : stored.OwnRoots,
        };
        int[] ports = [plan.Port, plan.ReplicaPort, plan.StatusPort, plan.PoolerPort];
        return ports.Distinct().Count() == ports.Length ? plan
            : throw new CliException("--port, --replica-port, --status-port and --pgbouncer-port must all be different.", 2);
    }

    /// <summary>Uses a token, or else the password from an earlier setup, or else the configuration of a member, or else asks.</summary>
    private ProxyClient Connect(ParseResult parsed, string? target)
    {
        if (parsed.GetValue(token) is { } text)
        {
            SetupOptions.Refuse(parsed, "with a token", scope);
            return new([ClusterJoin.ParseToken(text, terminal)], client.Addresses(parsed), terminal);
        }

        string? wanted = parsed.GetValue(scope);
        string[] files = client.ConfigFile(parsed) is not null ? []
            : wanted is null ? ProxyPlan.FilesIn(target)
            : [ProxyFiles.PlanFileOf(wanted, target)];
        if (files.Length > 1) throw new CliException("This machine is a proxy for several clusters. Choose one with --cluster.", 2);
        if (files is [var file] && ProxyPlan.Load(file) is { Token.Length: > 0 } stored && stored.ParseTokens() is [_, ..] own)
            return new(own, [.. client.Addresses(parsed), .. stored.Members ?? []], terminal);

        if (OfMember(parsed) is { } member && (wanted ?? member.Scope) == member.Scope) return member;

        const string Missing = "A token is needed. Run 'patroni-raft token' on a member, and then 'sudo patroni-raft proxy setup' here in a terminal.";
        if (wanted is not null) throw new CliException("This machine does not know that cluster. Omit --cluster to be asked for a token.", 2);
        return new([ClusterJoin.AskForToken(terminal, Missing)], client.Addresses(parsed), terminal);
    }

    private ProxyClient? OfMember(ParseResult parsed)
    {
        try
        {
            using SignedClient signed = client.OpenSigned(parsed);
            return ProxyClient.OfMember(signed.Found, terminal);
        }
        catch (CliException) when (client.ConfigFile(parsed) is null)
        {
            // A proxy host has no configuration of a member.
            return null;
        }
    }

    private async Task RemoveAsync(ParseResult parsed, string host, CancellationToken cancellation)
    {
        ProxyClient cluster = OfMember(parsed)
            ?? throw new CliException("This command needs raft.password. Run it on a member as root or postgres, or use -c FILE.");
        // The description has the address of the leader.
        await cluster.SendAsync(new(ProxyStep.Describe, host), cancellation);
        await cluster.SendAsync(new(ProxyStep.Remove, host), cancellation);
        terminal.Output.WriteLine($"The proxy at {host} was removed from the cluster. To clean up that host, see docs/proxy.md.");
    }
}
