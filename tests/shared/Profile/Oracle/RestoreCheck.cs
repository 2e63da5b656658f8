using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>A server that is restored from the backup and the archive has the rows of the primary.</summary>
/// <param name="cluster">The cluster.</param>
/// <param name="archive">Its repository.</param>
/// <param name="deadline">How many seconds the archiving of a backlog may take.</param>
internal sealed class RestoreCheck(ICluster cluster, BackupArchive archive, int deadline)
{
    public async Task<List<OracleFinding>> RunAsync(HarnessNode primary)
    {
        string expected = await TableContents.ReadAsync(primary.ConnectionString());
        try
        {
            await DrainAsync(primary);
        }
        catch (TimeoutException e)
        {
            return [new(Violation.IncompleteRestore, e.Message)];
        }
        string directory = Directory.CreateDirectory(Path.Combine(cluster.Root, "restored")).FullName;
        string log = directory + ".log";
        File.Delete(log);
        string? found = await RestoreAsync(directory, log);
        Directory.Delete(directory, recursive: true);
        return found == expected ? [] :
        [
            new(Violation.IncompleteRestore,
                $"the restored server has {found ?? "failed"}, but the primary has {expected}\n{Shell.Tail(log, 14)}"),
        ];
    }

    /// <summary>Completes the current segment, and waits until no running node has announced work for the archive.</summary>
    private async Task DrainAsync(HarnessNode primary)
    {
        await primary.SqlAsync<int>("SELECT 1 FROM pg_switch_wal()");
        string status = Path.Combine(primary.DataDirectory, "pg_wal", "archive_status");
        await Wait.UntilAsync($"{primary.Name} to archive its WAL",
            () => !Directory.EnumerateFiles(status, "*.ready").Any(), deadline);
        // The WAL of a lost primary is listed here before another member takes it over. Patroni has no such list.
        await Wait.UntilAsync("GET /archive to list no backlog", async () =>
            await primary.GetAsync("/archive") is { Status: not 0 } answer
            && (answer.Json?["unarchived"] as JsonArray ?? []).All(static files => (string?)files!["state"] != "backlog"),
            deadline);
        foreach (HarnessNode node in cluster.DataNodes.Where(static node => node.AgentRuns))
        {
            await Wait.UntilAsync($"the problem archive.backlog of {node.Name} to end", async () =>
                !await node.HasProblemAsync("archive.backlog") && archive.RunningCalls.Count == 0, deadline);
        }
    }

    /// <summary>Returns the contents after recovery, or null if recovery fails.</summary>
    private async Task<string?> RestoreAsync(string directory, string log)
    {
        string data = Path.Combine(directory, "data");
        string[] prefix = archive.Configure("restored", data, directory, 5432);
        await archive.RunAsync(prefix, "restore", $"--set={archive.Label}", $"--tablespace-map-all={directory}/tablespaces");
        // This server must neither stream nor archive.
        await File.WriteAllTextAsync(Path.Combine(data, "postgresql.auto.conf"), "");
        await File.WriteAllTextAsync(Path.Combine(data, "postgresql.conf"), $"""
            listen_addresses = ''
            port = 5432
            unix_socket_directories = '{directory}'
            restore_command = 'pgbackrest --stanza=main archive-get %f %p'
            hot_standby = off
            fsync = off
            """);
        using Process server = Product.StartProgramLogged(directory, log,
            [.. prefix, Path.Combine(cluster.PostgresBinaries, "postgres"), "-D", data]);
        try
        {
            await Wait.UntilAsync("the restored server to end its recovery", () => server.HasExited
                || Shell.Tail(log, 20).Contains("ready to accept connections", StringComparison.Ordinal), ProductionProfile.Patience);
            return server.HasExited ? null : await TableContents.ReadAsync($"Host={directory};Username=postgres;Pooling=false");
        }
        finally
        {
            if (!server.HasExited) ProcessControl.Signal(server.Id, ProcessControl.SigQuit);
            await server.WaitForExitAsync();
        }
    }
}
