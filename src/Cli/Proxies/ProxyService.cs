using System.Text.RegularExpressions;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>A systemd unit of the distribution. A drop-in makes it read the generated files.</summary>
/// <param name="Unit">The name of the unit.</param>
/// <param name="Directory">The directory of the generated files.</param>
/// <param name="Settings">The lines of the drop-in.</param>
/// <param name="OwnFile">The configuration of the distribution, which is never changed.</param>
/// <param name="UsePattern">Matches that file if the operator has put it to use.</param>
internal sealed record ProxyService(string Unit, string Directory, string Settings, string OwnFile, string UsePattern)
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    /// <summary>The unit splits $CONFIG into words, so HAProxy reads both configurations.</summary>
    public static ProxyService Haproxy { get; } = new("haproxy", "/etc/haproxy/patroni-raft",
        "Environment=\"CONFIG=/etc/haproxy/haproxy.cfg -f /etc/haproxy/patroni-raft\"", "/etc/haproxy/haproxy.cfg", @"(?m)^\s*bind\s");

    public static ProxyService PgBouncer { get; } = new("pgbouncer", "/etc/pgbouncer/patroni-raft",
        "ExecStart=\nExecStart=pgbouncer /etc/pgbouncer/patroni-raft/pgbouncer.ini\nRestart=always\nLimitNOFILE=16384",
        "/etc/pgbouncer/pgbouncer.ini", @"(?m)^\s*%include|^\[databases\](\s|[;#].*\n)*[^\s;#\[]");

    public GeneratedFile DropIn => new($"/etc/systemd/system/{Unit}.service.d/patroni-raft.conf", $"[Service]\n{Settings}\n");

    public bool HasOwnUse => Regex.IsMatch(DurableFile.TryRead(OwnFile) ?? "", UsePattern);

    /// <summary>Runs the program of the unit.</summary>
    /// <exception cref="CliException">The program is not installed.</exception>
    public async Task<ToolResult> RunAsync(string[] arguments, CancellationToken cancellation)
    {
        ToolResult result = await HostProgram.RunAsync(Unit, arguments, Limit, cancellation);
        if (result.Exit is null) result = await HostProgram.RunAsync($"/usr/sbin/{Unit}", arguments, Limit, cancellation);
        return result.Exit is not null ? result : throw new CliException($"{Unit} cannot be run. Install the package {Unit}, and repeat the command.");
    }

    public async Task<string> ShowAsync(string property, CancellationToken cancellation) =>
        (await AgentService.SystemctlAsync(["show", $"--property={property}", "--value", Unit], Limit, cancellation)).Trim();

    /// <summary>Reloads the unit, which keeps its sessions. Only the first use of the drop-in needs a restart.</summary>
    /// <exception cref="CliException">systemd refuses, or a restart would interrupt other services.</exception>
    public async Task ApplyAsync(CancellationToken cancellation)
    {
        DropIn.Write();
        await AgentService.SystemctlAsync(["daemon-reload"], Limit, cancellation);
        await AgentService.SystemctlAsync(["enable", Unit], Limit, cancellation);

        string? command = DurableFile.TryRead($"/proc/{await ShowAsync("MainPID", cancellation)}/cmdline");
        bool hasDropIn = command?.Contains(Directory, StringComparison.Ordinal) == true;
        if (command is not null && !hasDropIn && HasOwnUse)
        {
            throw new CliException($"{Unit} needs one restart, which interrupts the services in {OwnFile}. Run 'systemctl restart {Unit}' "
                + $"at a suitable time, and then 'patroni-raft proxy setup'. If you set CONFIG for the unit, add '-f {Directory}' to it.");
        }
        await AgentService.SystemctlAsync([hasDropIn ? "reload" : "restart", Unit], Limit, cancellation);
    }
}
