using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>A user's project directory, with <c>patroni-raft</c> in PATH and the manual's <c>dcs.yml</c>. The directory is also TMPDIR.</summary>
internal sealed class SandboxProject : IDisposable
{
    private readonly List<BackgroundProgram> started = [];

    public SandboxProject()
    {
        // Short, because the sandbox avoids a long TMPDIR.
        Root = Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), Path.GetRandomFileName()[..6])).FullName;
        File.CreateSymbolicLink(Path.Combine(Root, "patroni-raft"), Product.Program);
        File.WriteAllText(Path.Combine(Root, "dcs.yml"), ManualBlocks.Of("sandbox.md", "yaml").Single());
        File.WriteAllText(Path.Combine(Root, "async.yml"), "ttl: 5\npostgresql: {parameters: {shared_buffers: 32GB, huge_pages: on, wrok_mem: 1MB}}\n");
    }

    public string Root { get; }

    public JsonNode Report => JsonNode.Parse(File.ReadAllText(Path.Combine(Root, "report.json")))!;

    /// <summary>Starts a shell command, which becomes the leader of a new process group.</summary>
    public BackgroundProgram Start(string command, params IEnumerable<KeyValuePair<string, string>> variables)
    {
        ProcessStartInfo start = Product.Prepare(Root, "setsid", ["sh", "-c", $"exec {command}"]);
        // Debian's Python has Debian's psycopg.
        start.Environment["PATH"] = $"{Root}:{Product.PostgresBinaries}:/usr/bin:{Environment.GetEnvironmentVariable("PATH")}";
        if (Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") is { } host) start.Environment["DOTNET_ROOT"] = Path.GetDirectoryName(host);
        foreach ((string name, string value) in variables) start.Environment[name] = value;
        started.Add(new(start));
        return started[^1];
    }

    public void Dispose()
    {
        started.ForEach(static program => program.Dispose());
        Directory.Delete(Root, recursive: true);
    }
}
