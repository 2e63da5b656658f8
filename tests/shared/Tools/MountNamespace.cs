using System.Diagnostics;

namespace Patroni.Raft.Tests.Shared;

/// <summary>A mount namespace in which a test mounts volumes for the agents that it starts there.</summary>
internal sealed class MountNamespace : IDisposable
{
    /// <summary>Below tests/chaos/enter, this process may mount without a further user namespace.</summary>
    private static readonly bool MayMount = Environment.GetEnvironmentVariable("PATRONI_RAFT_NAMESPACES") == "1";

    private readonly Process shell = Process.Start(new ProcessStartInfo("unshare",
        MayMount ? ["--mount", "--propagation", "slave", "sh"] : ["--user", "--map-current-user", "--keep-caps", "--mount", "sh"])
    { RedirectStandardInput = true, RedirectStandardOutput = true })!;

    /// <summary>Starts a program in the namespace. Use it only after a first mount, when the namespace is known to exist.</summary>
    public string[] Prefix => ["nsenter", $"--target={shell.Id}", "--mount", .. MayMount ? [] : (string[])["--user", "--preserve-credentials"]];

    public Task MountAsync(string volume, string point) => RunAsync($"mount --no-mtab --bind '{volume}' '{point}'");

    public Task MountMemoryAsync(string point, int megabytes) => RunAsync($"mount --no-mtab -t tmpfs -o size={megabytes}m tmpfs '{point}'");

    public Task UnmountAsync(string point) => RunAsync($"umount --no-mtab --lazy '{point}'");

    public void Dispose()
    {
        shell.Kill();
        shell.Dispose();
    }

    private async Task RunAsync(string command)
    {
        await shell.StandardInput.WriteLineAsync($"{command} 2>&1 && echo done");
        string? said = await shell.StandardOutput.ReadLineAsync().WaitAsync(TimeSpan.FromSeconds(Wait.Seconds));
        if (said != "done") throw new InvalidOperationException($"{command}: {said ?? "this machine allows no user namespaces"}");
    }
}
