using System.Diagnostics;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>
/// Hosts in private network namespaces, each with one interface for the members and one for the clients. The commands
/// run on a further host, which has the two switches and the proxy.
/// </summary>
internal sealed class TwoNetworks(string root) : IDisposable
{
    public const string Proxy = "198.51.100.9", VirtualIp = "192.0.2.100";

    private static readonly string PoolerRoot = Environment.GetEnvironmentVariable("PGBOUNCER_SERVER") ?? "/";

    private readonly Process shell = StartShell(root);

    public static string AddressOf(int host) => $"198.51.100.{host}";

    /// <summary>Creates the hosts 1 and 2. Afterwards, <c>on HOST COMMAND</c> runs a program there.</summary>
    public Task CreateAsync() => RunAsync($$"""
        export PATH={{PoolerRoot}}/usr/sbin:$PATH LD_LIBRARY_PATH={{PoolerRoot}}/usr/lib/x86_64-linux-gnu
        product=({{string.Join(' ', Product.Executable.Select(static word => $"'{word}'"))}})
        on() { nsenter --net --target "${hosts[$1]}" "${@:2}"; }
        ip link set lo up
        for network in members clients; do ip link add $network type bridge && ip link set $network up; done
        ip address add {{Proxy}}/24 dev members
        for host in 1 2; do
          unshare --net sleep infinity &
          hosts[host]=$!
          while [ /proc/$!/ns/net -ef /proc/$$/ns/net ]; do :; done
          on $host ip link set lo up
          for network in members clients; do
            ip link add $network$host up master $network type veth peer name to-$network netns $!
            on $host ip link set to-$network up
          done
          on $host ip address add 198.51.100.$host/24 dev to-members
          on $host ip address add 192.0.2.$host/24 dev to-clients
        done
        """);

    /// <summary>Runs commands, of which the last must succeed, and returns their output.</summary>
    public async Task<string> RunAsync(string commands)
    {
        string output = Path.Combine(root, "output");
        await shell.StandardInput.WriteLineAsync($"{{ {commands}\n}} >'{output}' 2>&1 </dev/null; echo $?");
        string? status = await shell.StandardOutput.ReadLineAsync().WaitAsync(TimeSpan.FromSeconds(2 * Wait.Seconds));
        Assert.True(status is not null, "this machine allows no user namespaces");
        string printed = await File.ReadAllTextAsync(output);
        Assert.True(status == "0", $"{commands}: {printed}");
        return printed;
    }

    /// <summary>Runs the product on a host.</summary>
    public Task<string> ProductAsync(int host, string arguments) => RunAsync($"on {host} \"${{product[@]}}\" {arguments}");

    /// <summary>A request for <c>/primary</c> of a host, which can run beside other commands and after the end of the network.</summary>
    public Func<Task<bool>> PrimaryProbe(int host, int port)
    {
        string[] arguments =
        [
            "--user", "--preserve-credentials", "--net", "--target", $"{shell.Id}",
            "curl", "--fail", "--silent", "--max-time", "10", "--noproxy", "*", $"http://{AddressOf(host)}:{port}/primary",
        ];
        return async () => (await Shell.RunAsync("nsenter", arguments)).ExitCode == 0;
    }

    public void Dispose()
    {
        shell.Kill(entireProcessTree: true);
        shell.Dispose();
    }

    private static Process StartShell(string root)
    {
        ProcessStartInfo start = Product.Prepare(root, "unshare", ["--user", "--map-current-user", "--keep-caps", "--net", "bash"]);
        start.RedirectStandardInput = start.RedirectStandardOutput = true;
        return Process.Start(start)!;
    }
}
