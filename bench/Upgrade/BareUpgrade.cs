using System.Diagnostics;

namespace Patroni.Raft.Bench.Upgrade;

/// <summary><c>pg_upgrade --link</c> of one idle server, without an agent, a standby or a client.</summary>
internal sealed class BareUpgrade(string oldPrograms, string newPrograms)
{
    private readonly string place = Directory.CreateTempSubdirectory("prbu").FullName;
    private readonly int port = Ports.Free();

    /// <summary>The time from the stop of the old version to the first answer of the new one.</summary>
    public async Task<TimeSpan> MeasureAsync(UpgradeContent content)
    {
        foreach (var (programs, data) in new[] { (oldPrograms, "old"), (newPrograms, "new") })
            await RunAsync(programs, "initdb", "-D", data, "-U", "postgres", "--data-checksums", "--encoding=UTF8", "--locale=C.UTF-8");
        await StartAsync(oldPrograms, "old");
        await File.WriteAllLinesAsync(Path.Combine(place, "content.sql"), content.Statements().Select(static sql => sql + ";"));
        await RunAsync(oldPrograms, "psql", "-Xq", "-h", place, "-p", $"{port}", "-U", "postgres", "-v", "ON_ERROR_STOP=1", "-f", "content.sql");
        await SyncAsync();

        var began = Stopwatch.GetTimestamp();
        await RunAsync(oldPrograms, "pg_ctl", "stop", "-D", "old");
        await RunAsync(newPrograms, "pg_upgrade", "--link", $"--jobs={Math.Min(Environment.ProcessorCount, 8)}", "-U", "postgres",
            "-b", oldPrograms, "-d", "old", "-D", "new");
        await StartAsync(newPrograms, "new");
        var elapsed = Stopwatch.GetElapsedTime(began);

        await RunAsync(newPrograms, "pg_ctl", "stop", "-D", "new");
        Directory.Delete(place, recursive: true);
        return elapsed;
    }

    /// <summary>Earlier work must not be written out during a measurement.</summary>
    public static Task SyncAsync() => Shell.RunAsync("sync", [], seconds: 600);

    private Task StartAsync(string programs, string data) =>
        RunAsync(programs, "pg_ctl", "start", "-D", data, "-l", "log", "-o", $"-p {port} -k {place}");

    private async Task RunAsync(string programs, string program, params string[] arguments)
    {
        var printed = await Shell.RunAsync("env", ["-C", place, Path.Combine(programs, program), .. arguments], seconds: 1200);
        if (printed.ExitCode != 0) throw new InvalidOperationException($"{program} failed: {printed}");
    }
}
