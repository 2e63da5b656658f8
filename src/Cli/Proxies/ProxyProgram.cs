using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>HAProxy or PgBouncer, as the distribution installs it.</summary>
/// <param name="Name">The name of the program, of its package, and of the package's unit.</param>
/// <param name="StockPaths">The files and directories that the package's unit reads. They are never changed.</param>
/// <param name="Suffix">The ending of its configuration files.</param>
/// <param name="Read">Interprets those files.</param>
internal sealed record ProxyProgram(string Name, string[] StockPaths, string Suffix, Func<string, StockConfiguration> Read)
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    public static ProxyProgram Haproxy { get; } =
        new("haproxy", ["/etc/haproxy/haproxy.cfg", "/etc/haproxy/conf.d"], ".cfg", StockConfiguration.OfHaproxy);

    public static ProxyProgram PgBouncer { get; } =
        new("pgbouncer", ["/etc/pgbouncer/pgbouncer.ini"], ".ini", StockConfiguration.OfPgBouncer);

    /// <summary>The directory of the generated files.</summary>
    public string Directory => $"/etc/{Name}/patroni-raft";

    public string OwnUnit => $"patroni-raft-{Name}";

    /// <summary>With this drop-in, version 0.5.0 made the package's unit read the generated files.</summary>
    public string DropIn => $"{ProxyUnits.Directory}/{Name}.service.d/patroni-raft.conf";

    /// <exception cref="CliException">The command fails.</exception>
    public static Task<string> SystemctlAsync(string[] arguments, CancellationToken cancellation) =>
        AgentService.SystemctlAsync(arguments, Limit, cancellation);

    /// <exception cref="CliException">The program is not installed.</exception>
    public async Task<ToolResult> RunAsync(string[] arguments, CancellationToken cancellation)
    {
        ToolResult result = await HostProgram.RunAsync(Name, arguments, Limit, cancellation);
        if (result.Exit is null) result = await HostProgram.RunAsync($"/usr/sbin/{Name}", arguments, Limit, cancellation);
        return result.Exit is not null ? result
            : throw new CliException($"{Name} cannot be run. Install the package {Name}, and repeat the command.");
    }
}
