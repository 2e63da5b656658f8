using System.Net.NetworkInformation;
using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>The steps of <c>proxy setup</c>. All checks come before the first change, and every step can be repeated.</summary>
/// <param name="client">The cluster.</param>
/// <param name="plan">The choices.</param>
/// <param name="directory">The directory of <c>--directory</c>. Null uses the directories and the units of the distribution.</param>
/// <param name="terminal">Receives the results.</param>
internal sealed class ProxySetup(ProxyClient client, ProxyPlan plan, string? directory, Terminal terminal)
{
    private Version poolerVersion = new(0, 0);

    private bool HasPooler => plan.PoolerPort != 0;

    private string PlanFile => PlanFileOf(client.Scope, directory);

    private ProxyService[] Services => directory is not null ? []
        : HasPooler ? [ProxyService.Haproxy, ProxyService.PgBouncer]
        : [ProxyService.Haproxy];

    public static string PlanFileOf(string scope, string? directory) =>
        Path.Combine(directory ?? ProxyService.Haproxy.Directory, HaproxyFiles.NameOf(scope) + ProxyPlan.Suffix);

    public async Task RunAsync(string? endpoint, bool onlyPrints, CancellationToken cancellation)
    {
        if (HasPooler) poolerVersion = await ReadPoolerVersionAsync(cancellation);
        var request = new ProxyRequest(ProxyStep.Describe, plan.Address, plan.Port, plan.StatusPort, plan.PoolerPort, endpoint,
            InAllDatabases: poolerVersion < PgBouncerFiles.Modern);
        ProxyReply cluster = await client.SendAsync(request, cancellation);
        if (cluster.Roots.Length + plan.OwnRoots.Length == 0 && cluster.Members.Any(static one => one.ApiUrl.StartsWith("https:", StringComparison.Ordinal)))
            throw new CliException("The REST API has your own certificates. Give their CA with --ca-file.");

        GeneratedFile[] files =
            [.. Haproxy(cluster).Render(), .. Pooler(cluster)?.Render() ?? [], .. Services.Select(static service => service.DropIn)];
        if (onlyPrints)
        {
            foreach (GeneratedFile file in files)
                terminal.Output.WriteLine($"==> {file.Path} <==\n{(file.IsSecret ? "(a secret, which only the setup receives)\n" : file.Text)}");
            return;
        }

        foreach (GeneratedFile file in files) file.RequireReplaceable();
        RequireFreePorts();
        RequireFreePooler();
        Pooler(cluster)?.RequireUsableLocalFile();
        await RequireValidAsync(cluster, cancellation);

        cluster = await client.SendAsync(request with { Step = ProxyStep.Register }, cancellation);
        await WriteAsync(cluster, cancellation);
        foreach (ProxyService service in Services) await service.ApplyAsync(cancellation);
        if (directory is null) await AwaitProxyAsync(cluster, cancellation);
        PrintResult(cluster);
    }

    private static async Task<Version> ReadPoolerVersionAsync(CancellationToken cancellation)
    {
        ToolResult result = await ProxyService.PgBouncer.RunAsync(["--version"], cancellation);
        return result.IsSuccess && Version.TryParse(Regex.Match(result.Output, @"\d+\.\d+").Value, out Version? version) ? version
            : throw new CliException($"'pgbouncer --version' failed: {result.Describe()}. Install the package pgbouncer again.");
    }

    private HaproxyFiles Haproxy(ProxyReply cluster) => new(client.Scope, Path.GetDirectoryName(PlanFile)!, plan, cluster);

    private PgBouncerFiles? Pooler(ProxyReply cluster) =>
        HasPooler ? new(client.Scope, directory ?? ProxyService.PgBouncer.Directory, plan, cluster, poolerVersion) : null;

    /// <summary>HAProxy would share a used port with another HAProxy, and then get only some of the clients.</summary>
    private void RequireFreePorts()
    {
        string own = DurableFile.TryRead(PlanFile[..^ProxyPlan.Suffix.Length] + ".cfg") ?? "";
        int[] used = [.. IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Select(static listener => listener.Port)];
        ProxyPlan? former = ProxyPlan.Load(PlanFile);
        List<(int, string)> wanted = [(plan.Port, "--port"), (plan.ReplicaPort, "--replica-port"), (plan.StatusPort, "--status-port")];
        // The PgBouncer of the distribution may already run, and is restarted with the new file.
        if (HasPooler && directory is not null) wanted.Add((plan.PoolerPort, "--pgbouncer-port"));
        foreach ((int port, string option) in wanted)
        {
            bool isOwn = port == former?.Port || port == former?.ReplicaPort || port == former?.StatusPort || port == former?.PoolerPort;
            if (!isOwn && used.Contains(port) && !Regex.IsMatch(own, $@"bind :+{port}\b"))
                throw new CliException($"Port {port} is in use. Stop the program that uses it, or choose another port with {option}.");
        }
    }

    private void RequireFreePooler()
    {
        const string Alternative = "Nothing was changed. Use another host, or add this cluster to it as docs/pooler.md describes.";
        if (!HasPooler) return;
        if (directory is null && ProxyService.PgBouncer.HasOwnUse && !File.Exists(ProxyService.PgBouncer.DropIn.Path))
            throw new CliException($"PgBouncer already serves the databases in {ProxyService.PgBouncer.OwnFile}. {Alternative}");
        if (ProxyPlan.FilesIn(directory).FirstOrDefault(file => file != PlanFile && ProxyPlan.Load(file)?.PoolerPort > 0) is { } other)
            throw new CliException($"PgBouncer already serves the cluster of {other}. {Alternative}");
    }

    private async Task RequireValidAsync(ProxyReply cluster, CancellationToken cancellation)
    {
        DirectoryInfo trial = Directory.CreateTempSubdirectory("patroni-raft-proxy-");
        try
        {
            var files = new HaproxyFiles(client.Scope, trial.FullName, plan, cluster);
            foreach (GeneratedFile file in files.Render()) file.Write();
            string[] own = directory is null ? ["-f", ProxyService.Haproxy.OwnFile] : [];
            ToolResult result = await ProxyService.Haproxy.RunAsync(["-c", .. own, "-f", files.ConfigurationFile], cancellation);
            if (!result.IsSuccess)
                throw new CliException($"HAProxy rejects the configuration. Nothing was changed. It needs version 2.4 or later, with Lua.\n{result.Output}");
        }
        finally
        {
            trial.Delete(recursive: true);
        }
    }

    private async Task WriteAsync(ProxyReply cluster, CancellationToken cancellation)
    {
        foreach (GeneratedFile file in Haproxy(cluster).Render()) Write(file);
        Uri[] members = [.. cluster.Members.Select(static member => ClusterView.BaseAddress(member.ApiUrl)!)];
        var token = new JoinToken(client.Scope, members[0], cluster.Secrets!.Fingerprint, cluster.Secrets.Password);
        (plan with { Token = client.IsMember ? "" : token.Format(), Members = members }).Save(PlanFile);
        if (Pooler(cluster) is not { } pooler) return;

        Account? user = directory is null ? Account.Find(await ProxyService.PgBouncer.ShowAsync("User", cancellation)) : null;
        foreach (GeneratedFile file in pooler.Render())
        {
            Write(file);
            if (file.IsSecret) user?.Own(file.Path);
        }
        if (Path.Exists(pooler.LocalFile)) return;
        DurableFile.Write(pooler.LocalFile, "; Your own settings, which win over the generated ones.\n"
            + "; Do not add the line [pgbouncer], because it resets all settings.\n");
        File.SetUnixFileMode(pooler.LocalFile, GeneratedFile.Public);
    }

    private void Write(GeneratedFile file)
    {
        if (file.Write()) terminal.Output.WriteLine($"Wrote {file.Path}.");
    }

    private async Task AwaitProxyAsync(ProxyReply cluster, CancellationToken cancellation)
    {
        for (var patience = new Patience(TimeSpan.FromSeconds(30), terminal); ;)
        {
            (ProxyStatus? status, _) = await ProxyStatus.ReadAsync(new("127.0.0.1", plan.StatusPort), cancellation);
            string? obstacle = status?.Version != cluster.Host.Version() ? "HAProxy does not run the new configuration"
                : cluster.IsStandbyCluster ? null
                : !status.HasPrimary ? "HAProxy finds no primary; it must reach the REST APIs, and needs --ca-file if they have your own certificates"
                : !await AnswersAsync(plan.Port) ? "HAProxy cannot reach the PostgreSQL port of the primary"
                : HasPooler && !await AnswersAsync(plan.PoolerPort) ? "PgBouncer does not answer; a new port needs 'systemctl restart pgbouncer'"
                : null;
            if (obstacle is null) return;
            await patience.PauseAsync(obstacle, "Check the firewall and 'journalctl -u haproxy -u pgbouncer', and repeat the command.", cancellation);
        }

        async Task<bool> AnswersAsync(int port) =>
            await Route.AskAsync(new("127.0.0.1", port), TimeSpan.FromSeconds(10), cancellation) == RouteAnswer.Answers;
    }

    private void PrintResult(ProxyReply cluster)
    {
        TextWriter output = terminal.Output;
        output.WriteLine($"The proxy at {plan.Address} has the members {string.Join(", ", cluster.Members.Select(static one => one.Name))}.");
        output.WriteLine($"  HAProxy: port {plan.Port} for the primary, port {plan.ReplicaPort} for the replicas, /ready on port {plan.StatusPort}");
        if (HasPooler) output.WriteLine($"  PgBouncer: port {plan.PoolerPort}. Its clients wait during a switchover");
        output.WriteLine($"  Clients: {ConnectionStrings.Of(cluster.Host, cluster.HasOwnCertificate).Libpq()}");
        if (cluster.Roots.Length == 0 && HasPooler)
            terminal.Error.WriteLine("Warning: PgBouncer offers no TLS. Run 'patroni-raft tls enable', and repeat this command.");
        if (directory is null) return;

        output.WriteLine($"Start or reload 'haproxy -W -f {Haproxy(cluster).ConfigurationFile}'.");
        if (Pooler(cluster) is { } pooler) output.WriteLine($"Start or reload 'pgbouncer {pooler.ConfigurationFile}'.");
    }
}
