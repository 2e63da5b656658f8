using System.Diagnostics;

namespace Patroni.Raft.Tests.Shared;

/// <summary>A mount namespace in which a test mounts volumes for the agents that it starts there.</summary>
internal sealed class MountNamespace : IDisposable
{
    private readonly Process shell = Process.Start(new ProcessStartInfo("unshare", ["--user", "--map-current-user", "--keep-caps", "--mount", "sh"])
    { RedirectStandardInput = true, RedirectStandardOutput = true })!;

    /// <summary>Starts a program in the namespace. Use it only after a first mount, when the namespace is known to exist.</summary>
    public string[] Prefix => ["nsenter", $"--target={shell.Id}", "--user", "--mount", "--preserve-credentials"];

    public Task MountAsync(string volume, string point) => RunAsync($"mount --no-mtab --bind '{volume}' '{point}'");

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
