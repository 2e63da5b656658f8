using System.Net;
using System.Text.RegularExpressions;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>The files of one cluster's proxy on this host.</summary>
/// <param name="Scope">The name of the cluster.</param>
/// <param name="Plan">The choices.</param>
/// <param name="Directory">The directory of <c>--directory</c>. Null uses the directories of the services.</param>
/// <param name="Services">The services that read the files. Empty with <c>--directory</c>.</param>
internal sealed record ProxyFiles(string Scope, ProxyPlan Plan, string? Directory, IReadOnlyList<ProxyService> Services)
{
    private readonly HostAddresses addresses = new(FileOf(Scope, Directory, HaproxyFiles.Suffix), Dns.GetHostAddresses);

    public string PlanFile => PlanFileOf(Scope, Directory);

    public static string PlanFileOf(string scope, string? directory) => FileOf(scope, directory, ProxyPlan.Suffix);

    public static async Task<ProxyFiles> FindAsync(
        string scope, ProxyPlan plan, string? directory, bool wantsOwnUnits, CancellationToken cancellation)
    {
        ProxyProgram[] programs = directory is not null ? []
            : plan.PoolerPort != 0 ? [ProxyProgram.Haproxy, ProxyProgram.PgBouncer]
            : [ProxyProgram.Haproxy];
        return new(scope, plan, directory,
            await Task.WhenAll(programs.Select(program => ProxyService.FindAsync(program, wantsOwnUnits, cancellation))));
    }

    /// <summary>The version of the installed PgBouncer.</summary>
    public static async Task<Version> ReadPoolerVersionAsync(CancellationToken cancellation)
    {
        ToolResult result = await ProxyProgram.PgBouncer.RunAsync(["--version"], cancellation);
        return result.IsSuccess && Version.TryParse(Regex.Match(result.Output, @"\d+\.\d+").Value, out Version? version) ? version
            : throw new CliException($"'pgbouncer --version' failed: {result.Describe()}. Install the package pgbouncer again.");
    }

    public HaproxyFiles Haproxy(ProxyReply cluster) => new(Scope, Path.GetDirectoryName(PlanFile)!, Plan, cluster, addresses);

    public PgBouncerFiles? Pooler(ProxyReply cluster) =>
        Plan.PoolerPort == 0 ? null : new(Scope, Directory ?? ProxyProgram.PgBouncer.Directory, Plan, cluster);

    /// <summary>The secret files have their content only after the registration.</summary>
    public GeneratedFile[] Render(ProxyReply cluster) => [.. Haproxy(cluster).Render(), .. Pooler(cluster)?.Render() ?? []];

    /// <exception cref="CliException">A file belongs to the operator, or a program would reject the new files.</exception>
    public async Task RequireValidAsync(ProxyReply cluster, CancellationToken cancellation)
    {
        foreach (GeneratedFile file in Render(cluster)) file.RequireReplaceable();
        Pooler(cluster)?.RequireUsableLocalFile();

        DirectoryInfo trial = System.IO.Directory.CreateTempSubdirectory("patroni-raft-proxy-");
        try
        {
            var files = new HaproxyFiles(Scope, trial.FullName, Plan, cluster, addresses);
            GeneratedFile global = ProxyUnits.HaproxyGlobal(trial.FullName);
            foreach (GeneratedFile file in files.Render().Append(global)) file.Write();
            string[] first = Services is [var haproxy, ..] ? ["-f", haproxy.IsShared ? haproxy.Program.StockPaths[0] : global.Path] : [];
            ToolResult result = await ProxyProgram.Haproxy.RunAsync(["-c", .. first, "-f", files.ConfigurationFile], cancellation);
            if (!result.IsSuccess)
                throw new CliException($"HAProxy rejects the configuration. Nothing was changed. It needs version 2.4 or later, with Lua.\n{result.Output}");
        }
        finally
        {
            trial.Delete(recursive: true);
        }
    }

    /// <summary>Stores the secrets of a registration. Returns the stored plan.</summary>
    /// <param name="cluster">The reply to the registration.</param>
    /// <param name="isMember">Whether a repeated setup can use the configuration of a member.</param>
    /// <param name="terminal">Receives the names of the changed files.</param>
    public ProxyPlan WriteSecrets(ProxyReply cluster, bool isMember, Terminal terminal)
    {
        Account? user = Services is [_, var service] ? Account.Find(service.User) : null;
        foreach (GeneratedFile file in Render(cluster).Where(static file => file.IsSecret))
        {
            Write(file, terminal);
            user?.Own(file.Path);
        }

        Uri[] members = [.. cluster.Members.Select(static member => ClusterView.BaseAddress(member.ApiUrl)!)];
        string[] tokens =
        [
            .. new[] { cluster.Secrets, cluster.Secrets!.Second }.OfType<ProxyLogin>()
                .Select(login => new JoinToken(Scope, members[0], login.Fingerprint, login.Password).Format()),
        ];
        ProxyPlan stored = Plan with
        {
            Token = isMember ? "" : tokens[0],
            Tokens = tokens,
            Members = members,
            DatabasesDigest = cluster.Server?.DatabasesDigest,
            HasManagedTls = cluster.Roots.Length > 0,
        };
        GeneratedFile.CreateDirectoryOf(PlanFile);
        stored.Save(PlanFile);
        return stored;
    }

    /// <summary>Writes the files that contain no secret.</summary>
    public void WriteConfiguration(ProxyReply cluster, Terminal terminal)
    {
        Pooler(cluster)?.CreateLocalFile();
        foreach (GeneratedFile file in Render(cluster).Where(static file => !file.IsSecret)) Write(file, terminal);
    }

    public static void Write(GeneratedFile file, Terminal terminal)
    {
        if (file.Write()) terminal.Output.WriteLine($"Wrote {file.Path}.");
    }

    private static string FileOf(string scope, string? directory, string suffix) =>
        Path.Combine(directory ?? ProxyProgram.Haproxy.Directory, HaproxyFiles.NameOf(scope) + suffix);
}
