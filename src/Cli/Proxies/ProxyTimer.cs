using Patroni.Raft.Cli.Client;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>The systemd timer that runs <c>proxy update</c> for all clusters of a host.</summary>
internal static class ProxyTimer
{
    public const string Unit = "patroni-raft-proxy-update";

    private const string LockFile = "/run/patroni-raft-proxy.lock";

    /// <summary>The timer runs as root, so it does not run a program from a user's directory.</summary>
    private static string? Program =>
        new[] { "/usr/bin", "/usr/local/bin", "/usr/sbin", "/usr/local/sbin" }.Select(static directory => $"{directory}/patroni-raft")
            .OrderByDescending(static path => path == Environment.ProcessPath).FirstOrDefault(File.Exists);

    /// <summary>The units. Empty for a proxy that cannot update itself.</summary>
    public static GeneratedFile[] FilesFor(ProxyFiles files) =>
        files.Directory is not null || files.Services.Any(static service => service.IsShared) || Program is not { } program ? [] :
        [
            new($"{ProxyUnits.Directory}/{Unit}.service", $"""
                [Unit]
                Description=Update the Patroni.Raft proxy from its clusters
                ConditionFileIsExecutable={program}

                [Service]
                Type=oneshot
                ExecStart={program} proxy update
                TimeoutStartSec=10min
                # The journal gets the output of the command, and no lines about each start.
                SyslogLevel=notice
                LogLevelMax=notice

                """),
            new($"{ProxyUnits.Directory}/{Unit}.timer", """
                [Unit]
                Description=Update the Patroni.Raft proxy every 30 s

                [Timer]
                OnActiveSec=30
                OnUnitInactiveSec=30
                AccuracySec=1

                [Install]
                WantedBy=timers.target

                """),
        ];

    /// <exception cref="CliException">systemd refuses.</exception>
    public static Task EnableAsync(CancellationToken cancellation) =>
        ProxyProgram.SystemctlAsync(["enable", "--now", $"{Unit}.timer"], cancellation);

    /// <summary>Keeps the timer and the operator from changing the files at the same time.</summary>
    /// <exception cref="CliException">The other command does not end.</exception>
    public static async Task<IDisposable> LockAsync(Terminal terminal, CancellationToken cancellation)
    {
        for (var patience = new Patience(TimeSpan.FromMinutes(3), terminal); ;)
        {
            try
            {
                return new FileStream(LockFile, new FileStreamOptions
                {
                    Mode = FileMode.OpenOrCreate,
                    Access = FileAccess.Write,
                    Share = FileShare.None,
                    UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                });
            }
            catch (IOException) when (File.Exists(LockFile))
            {
                await patience.PauseAsync("another setup or update of the proxy is running", $"See 'systemctl status {Unit}'.", cancellation);
            }
        }
    }
}
