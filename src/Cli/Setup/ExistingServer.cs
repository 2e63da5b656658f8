using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Cli.Setup;

/// <summary>A PostgreSQL server of the distribution that uses the port, now or after the next boot.</summary>
/// <param name="DataDirectory">Its data, which is never changed.</param>
/// <param name="Debian">The version and name of a cluster of postgresql-common.</param>
/// <param name="Unit">The systemd unit of any other server.</param>
internal sealed partial record ExistingServer(string DataDirectory, string[]? Debian, string? Unit)
{
    // FirstNormalObjectId: initdb assigns only lower numbers.
    private const uint FirstUserObject = 16384;
    private static readonly TimeSpan ListLimit = TimeSpan.FromSeconds(20), StopLimit = TimeSpan.FromMinutes(5);

    /// <summary>Whether it is the cluster that Debian's package creates, with no database or table of a user.</summary>
    public bool IsUnused => Debian is [_, "main"] && Directory.Exists($"{DataDirectory}/base") && !File.Exists($"{DataDirectory}/standby.signal")
        && !Directory.EnumerateFileSystemEntries($"{DataDirectory}/pg_tblspc").Any()
        && Directory.EnumerateFileSystemEntries($"{DataDirectory}/base", "*", SearchOption.AllDirectories)
            .All(static path => !uint.TryParse(Path.GetFileName(path), out uint number) || number < FirstUserObject);

    /// <summary>Whether Patroni or an agent manages a data directory.</summary>
    public static bool IsManaged(string data) => File.Exists(Path.Combine(data, Postgres.Directories.DataDirectory.DynamicConfigurationFile));

    /// <summary>The cluster of postgresql-common that has this configuration directory, or null.</summary>
    public static ExistingServer? OfDebian(string data, string configuration) =>
        configuration.Split('/') is ["", "etc", "postgresql", var version, var name] && Directory.Exists(configuration)
            ? new(data, [version, name], null)
            : null;

    /// <summary>Needs root. A member of another cluster is never a result, because it must not be stopped behind its agent's back.</summary>
    public static async Task<ExistingServer?> FindAsync(int port, CancellationToken cancellation) =>
        await FindAnyAsync(port, cancellation) is { } server && !IsManaged(server.DataDirectory) ? server : null;

    private static async Task<ExistingServer?> FindAnyAsync(int port, CancellationToken cancellation)
    {
        ToolResult listed = await HostProgram.RunAsync("pg_lsclusters", ["--no-header"], ListLimit, cancellation);
        foreach (string line in listed.IsSuccess ? listed.Output.Split('\n') : [])
        {
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is not [var version, var name, var used, var status, _, var data, ..]) continue;
            var cluster = new ExistingServer(data, [version, name], null);
            bool startsAtBoot = DurableFile.TryRead(cluster.StartFile) is not { } text || AutomaticStart().IsMatch(text);
            if (used == $"{port}" && (startsAtBoot || status.StartsWith("online", StringComparison.Ordinal))) return cluster;
        }
        // The lock file of the socket begins with the process id and the data directory.
        string? socketLock = DurableFile.TryRead($"/run/postgresql/.s.PGSQL.{port}.lock") ?? DurableFile.TryRead($"/tmp/.s.PGSQL.{port}.lock");
        return socketLock?.Split('\n') is [var process, var directory, ..] && int.TryParse(process, out int id)
            && PostgresUnit().Match(DurableFile.TryRead($"/proc/{id}/cgroup") ?? "") is { Success: true } unit
            ? new(directory, null, unit.Groups[1].Value)
            : null;
    }

    /// <summary>Keeps the service manager from starting this server. Other servers of the machine are not affected.</summary>
    /// <exception cref="CliException">systemd refuses.</exception>
    public async Task DisableAsync(bool isAdopted, CancellationToken cancellation)
    {
        if (Unit is not null)
        {
            await MustAsync("systemctl", ["disable", Unit], cancellation);
            return;
        }
        // A major upgrade carries this file over, so "disabled" also keeps the unit of the next version from starting the server.
        bool Write()
        {
            if (!HostCalls.MayWrite(Path.GetDirectoryName(StartFile)!)) return false;
            string text = isAdopted ? "# patroni-raft manages this server.\ndisabled\n"
                : AutomaticStart().Replace(DurableFile.TryRead(StartFile) ?? "auto\n", "manual");
            DurableFile.Write(StartFile, text, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead);
            return true;
        }
        // The owner of the directory can replace the file with a link, which root must not follow.
        if (!AgentUser.OwnerOf(Path.GetDirectoryName(StartFile)!).Run(Write))
            throw new CliException($"{StartFile} cannot be changed. Check the permissions of its directory, and repeat the command with sudo.");
        if (AgentService.HasSystemd) await MustAsync("systemctl", ["daemon-reload"], cancellation);
    }

    /// <summary>Stops and disables the server. An interrupted run still finds it, because it is disabled last.</summary>
    /// <exception cref="CliException">The server does not stop.</exception>
    public async Task StopAsync(CancellationToken cancellation)
    {
        if (Unit is not null) await MustAsync("systemctl", ["disable", "--now", Unit], cancellation);
        // pg_ctlcluster exits with 2 if the server is not running.
        else await MustAsync("pg_ctlcluster", [.. Debian!, "stop"], cancellation, alsoGood: 2);
        if (Unit is null) await DisableAsync(isAdopted: false, cancellation);
    }

    public override string ToString() => Debian is [var version, var name] ? $"PostgreSQL cluster {version}/{name}" : $"service {Unit}";

    private string StartFile => $"/etc/postgresql/{Debian![0]}/{Debian[1]}/start.conf";

    public static async Task MustAsync(string program, string[] arguments, CancellationToken cancellation, int alsoGood = 0)
    {
        ToolResult result = await HostProgram.RunAsync(program, arguments, StopLimit, cancellation);
        if (!result.IsSuccess && result.Exit?.Code != alsoGood) throw new CliException($"'{program} {string.Join(' ', arguments)}' failed: {result.Describe()}");
    }

    [GeneratedRegex(@"^[ \t]*auto\b", RegexOptions.Multiline)]
    private static partial Regex AutomaticStart();

    [GeneratedRegex(@"/(postgresql[^/\n]*\.service)$", RegexOptions.Multiline)]
    private static partial Regex PostgresUnit();
}
