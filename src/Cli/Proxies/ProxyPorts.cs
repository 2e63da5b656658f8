using System.Net.NetworkInformation;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>HAProxy would share a used port with another HAProxy, and then get only some of the clients.</summary>
internal static class ProxyPorts
{
    /// <exception cref="CliException">A port is in use, or will be after a reboot.</exception>
    public static void RequireFree(ProxyFiles files)
    {
        (ProxyPlan plan, ProxyPlan? former) = (files.Plan, ProxyPlan.Load(files.PlanFile));
        string own = DurableFile.TryRead(files.PlanFile[..^ProxyPlan.Suffix.Length] + ".cfg") ?? "";
        int[] used = [.. IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Select(static listener => listener.Port)];
        List<(int, string)> wanted = [(plan.Port, "--port"), (plan.ReplicaPort, "--replica-port"), (plan.StatusPort, "--status-port")];
        if (plan.PoolerPort != 0) wanted.Add((plan.PoolerPort, "--pgbouncer-port"));
        foreach ((int port, string option) in wanted)
        {
            ProxyService? claimant = files.Services.FirstOrDefault(service => Claims(service, port));
            if (claimant is { Stock.Configuration.IsUsed: true } or { IsShared: true })
            {
                throw new CliException($"Port {port} is in the configuration of the service {claimant.Program.Name}. Remove it there, "
                    + (claimant.Stock.Configuration.IsUsed ? "" : "add --own-units, ") + $"or choose another port with {option}.");
            }

            bool isOwn = port == former?.Port || port == former?.ReplicaPort || port == former?.StatusPort || port == former?.PoolerPort
                || Regex.IsMatch(own, $@"bind :+{port}\b");
            // The setup stops a stock unit that serves nothing.
            if (!isOwn && used.Contains(port) && claimant is not { Stock.IsRunning: true })
                throw new CliException($"Port {port} is in use. Stop the program that uses it, or choose another port with {option}.");
        }
    }

    /// <summary>A shared PgBouncer reads the generated file instead of its own, but a shared HAProxy reads both.</summary>
    private static bool Claims(ProxyService service, int port) =>
        (service.IsShared ? service.Program == ProxyProgram.Haproxy : service.Stock.IsActive)
        && service.Stock.Configuration.Ports.Contains(port);
}
