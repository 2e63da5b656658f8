using System.Globalization;

namespace Patroni.Raft.Tests.Shared;

/// <summary>One pgBackRest repository for all nodes, with an adjustable delay before each WAL transfer.</summary>
internal sealed class BackupArchive
{
    private readonly string directory;

    public BackupArchive(string root)
    {
        directory = Path.Combine(root, "pgbackrest");
        Directory.CreateDirectory(Calls);
        Directory.CreateDirectory(Repository);
        string real = Environment.GetEnvironmentVariable("PATH")!.Split(':').Select(static place => $"{place}/pgbackrest").First(File.Exists);
        File.WriteAllText($"{directory}/pgbackrest", $"""
            #!/bin/sh
            case "$2 $3" in
              *archive-push*) exec sh {directory}/push "$@" ;;
              *archive-get*) exec sh {directory}/get "$@" ;;
            esac
            exec {real} "$@"
            """);
        File.SetUnixFileMode($"{directory}/pgbackrest", UnixFileMode.UserRead | UnixFileMode.UserExecute);
        // A call that is killed leaves its file behind.
        File.WriteAllText($"{directory}/push", $"""
            echo "$PWD: $*" >{Calls}/$$
            sleep "$(cat {directory}/push-delay)" && {real} "$@"
            status=$?
            [ $status -gt 128 ] || rm {Calls}/$$
            exit $status
            """);
        File.WriteAllText($"{directory}/get", $"""
            sleep "$(cat {directory}/get-delay)" && exec {real} "$@"
            """);
        Delay(Slowness.None);
    }

    public string Repository => $"{directory}/repository";
    public string RestoreCommand => $"{directory}/pgbackrest --stanza=main archive-get %f %p";

    /// <summary>The command prefix with which an agent's own pgBackRest commands are delayed too.</summary>
    public string[] Delayed => ["env", $"PATH={directory}:{Environment.GetEnvironmentVariable("PATH")}"];

    /// <summary>The backup from which a restore starts. A later one, which the agents take after a gap, would hide that gap.</summary>
    public string? Label { get; private set; }

    public void UseNewestBackup() => Label = new FileInfo($"{Repository}/backup/main/latest").LinkTarget;

    /// <summary>The process ids of the running calls of <c>archive_command</c>.</summary>
    public IReadOnlyList<int> RunningCalls => ProcessControl.Where(id => File.Exists($"{Calls}/{id}")
        && File.ReadAllText($"/proc/{id}/cmdline").Contains($"\0{directory}/push\0", StringComparison.Ordinal));

    private string Calls => $"{directory}/calls";

    /// <summary>Writes the configuration for one server, and returns the command prefix that selects it.</summary>
    public string[] Configure(string name, string data, string socketDirectory, int port)
    {
        File.WriteAllText($"{directory}/{name}.conf", $"""
            [global]
            repo1-path={Repository}
            repo1-retention-full=9999
            repo1-bundle=y
            compress-type=lz4
            start-fast=y
            archive-timeout=600
            lock-path={directory}/{name}.lock
            spool-path={directory}/{name}.spool
            log-level-file=off

            [main]
            pg1-path={data}
            pg1-socket-path={socketDirectory}
            pg1-port={port}
            pg1-user=postgres
            """);
        return ["env", $"PGBACKREST_CONFIG={directory}/{name}.conf"];
    }

    /// <summary>Applies to the calls that begin from now on.</summary>
    public void Delay(Slowness slowness)
    {
        foreach ((string call, double seconds) in new[] { ("push", slowness.Archive), ("get", slowness.Restore) })
        {
            File.WriteAllText($"{directory}/new-delay", seconds.ToString(CultureInfo.InvariantCulture));
            File.Move($"{directory}/new-delay", $"{directory}/{call}-delay", overwrite: true);
        }
    }

    /// <summary>The WAL files whose <c>archive_command</c> was killed. Each call is returned once.</summary>
    public IReadOnlyList<string> TakeKilledCalls()
    {
        // In this order, a call that begins or ends meanwhile does not count.
        string[] begun = Directory.GetFiles(Calls);
        string[] killed = [.. begun.Except([.. RunningCalls.Select(id => $"{Calls}/{id}")]).Where(File.Exists)];
        string[] files = [.. killed.Select(static call => File.ReadAllText(call).Trim())];
        Array.ForEach(killed, File.Delete);
        return files;
    }

    /// <summary>Runs pgBackRest behind a prefix that includes the result of <see cref="Configure"/>.</summary>
    public async Task RunAsync(IEnumerable<string> prefix, params string[] arguments)
    {
        Printed printed = await Product.RunProgramAsync(directory, "env",
            [.. prefix, "pgbackrest", "--stanza=main", .. arguments], ProductionProfile.Patience);
        if (printed.ExitCode != 0) throw new InvalidOperationException($"pgbackrest {arguments[0]} failed: {printed}");
    }
}
