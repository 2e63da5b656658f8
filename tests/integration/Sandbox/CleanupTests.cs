using System.Globalization;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>A killed sandbox leaves no process, file or shared memory.</summary>
public sealed class CleanupTests : IDisposable
{
    // The command starts a daemon that has another session, parent, directory and environment.
    private const string Frozen = "patroni-raft sandbox --schedule freeze:0:3600 --wait-ready -- sh -c '"
        + """(cd /; env -i setsid sleep 3600 & echo "daemon $!"); echo "file $PATRONICTL_CONFIG_FILE"; touch "$SANDBOX_READY_FILE"; exec sleep 3600'""";

    private readonly SandboxProject project = new();

    public void Dispose() => project.Dispose();

    [Fact]
    public async Task Nothing_is_left_after_SIGKILL_of_the_sandbox()
    {
        BackgroundProgram sandbox = project.Start(Frozen);
        Footprint footprint = await Footprint.OfAsync(sandbox);
        sandbox.Process.Kill();
        await footprint.IsGoneAsync();
    }

    [Fact]
    public async Task Nothing_is_left_after_SIGKILL_of_the_process_group()
    {
        BackgroundProgram sandbox = project.Start(Frozen);
        Footprint footprint = await Footprint.OfAsync(sandbox);
        ProcessControl.Signal(-sandbox.Process.Id, ProcessControl.SigKill);
        await footprint.IsGoneAsync();
    }

    [Fact]
    public async Task Next_sandbox_removes_one_that_was_killed_with_its_reaper()
    {
        BackgroundProgram sandbox = project.Start(Frozen);
        Footprint footprint = await Footprint.OfAsync(sandbox);
        int reaper = Assert.Single(ProcessControl.Where(id => CommandLine(id).EndsWith($"\0reap\0{footprint.Root}\0", StringComparison.Ordinal)));
        ProcessControl.Signal(reaper, ProcessControl.SigKill);
        sandbox.Process.Kill();
        await Wait.UntilAsync("the end of the sandbox", () => sandbox.Process.HasExited);

        await project.Start("patroni-raft sandbox --faults 0 --timeout 0.1 --json report.json -- sleep 3600").EndsWithAsync(1);
        Assert.Equal("command_timeout", (string?)project.Report["runs"]![0]!["failure"]!["code"]);
        await footprint.IsGoneAsync();
    }

    private static string CommandLine(int id) => File.ReadAllText($"/proc/{id}/cmdline");

    /// <summary>What a running sandbox has, found without the sandbox's own mark.</summary>
    private sealed record Footprint(string Root, Dictionary<int, string> Processes, string[] Segments)
    {
        public static async Task<Footprint> OfAsync(BackgroundProgram sandbox)
        {
            int daemon = int.Parse(await sandbox.LineAsync("daemon "), CultureInfo.InvariantCulture);
            string cluster = Path.GetDirectoryName(await sandbox.LineAsync("file "))!, root = Path.GetDirectoryName(cluster)!;
            string frozen = (await sandbox.LineAsync("  Injecting freeze on ")).TrimEnd('.');
            int postmaster = ProcessControl.PostmasterOf($"{cluster}/{frozen}/pgdata")!.Value;
            await Wait.UntilAsync("a stopped postmaster", () => File.ReadAllText($"/proc/{postmaster}/status").Contains("State:\tT"));

            Dictionary<int, string> processes = [];
            ProcessControl.Where(id => (id == daemon || Status(id)[1] == $"{sandbox.Process.Id}" || CommandLine(id).Contains(root)
                || new DirectoryInfo($"/proc/{id}/cwd").LinkTarget?.StartsWith(root, StringComparison.Ordinal) == true) && processes.TryAdd(id, Status(id)[19]));
            Assert.Contains(postmaster, processes.Keys);
            Assert.Contains(daemon, processes.Keys);
            Assert.Contains(ProcessControl.GuardsOf($"{cluster}/{frozen}/pgdata")[0], processes.Keys);
            Assert.DoesNotContain("/dev/shm/PostgreSQL.", File.ReadAllText($"/proc/{postmaster}/maps"));
            string[] segments = [.. Directory.GetDirectories(cluster, "node?").Select(static node => Words(File.ReadAllLines($"{node}/pgdata/postmaster.pid")[6])[1])];
            Assert.Equal(3, segments.Intersect(SegmentIds()).Count());
            return new(root, processes, segments);
        }

        public async Task IsGoneAsync()
        {
            await Wait.UntilAsync("the removal of the directory", () => !Directory.Exists(Root));
            await Wait.UntilAsync("the end of all processes", () => ProcessControl.Where(IsLeft) is []);
            Assert.Empty(Segments.Intersect(SegmentIds()));
        }

        private bool IsLeft(int id) => Processes.TryGetValue(id, out string? start) && Status(id) is [not "Z", ..] status && status[19] == start;

        // The state is at 0, the parent at 1 and the start time at 19.
        private static string[] Status(int id) => Words(File.ReadAllText($"/proc/{id}/stat").Split(')')[^1]);

        private static IEnumerable<string> SegmentIds() => File.ReadLines("/proc/sysvipc/shm").Select(static line => Words(line)[1]);

        private static string[] Words(string line) => line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
    }
}
