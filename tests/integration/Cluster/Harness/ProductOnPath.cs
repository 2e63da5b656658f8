using System.Diagnostics;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A directory whose programs of given names are the product, for shells and scripts that call it by name.</summary>
internal sealed class ProductOnPath : IDisposable
{
    public ProductOnPath(params string[] names)
    {
        Directory = System.IO.Directory.CreateTempSubdirectory("p").FullName;
        foreach (string name in names) Install(name);
    }

    public string Directory { get; }

    private void Install(string name)
    {
        string program = Path.Combine(Directory, name);
        // The name counts: called as patronictl it is that program.
        File.WriteAllText(program, $"#!/bin/bash\nexec -a {name} {string.Join(' ', Product.Executable.Select(static part => $"'{part}'"))} \"$@\"\n");
        File.SetUnixFileMode(program, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    /// <summary>A program to be started in the directory, which stands before everything else in its path.</summary>
    public ProcessStartInfo Prepare(string program, params string[] arguments)
    {
        var start = new ProcessStartInfo(program, arguments) { WorkingDirectory = Directory };
        start.Environment["PATH"] = $"{Directory}:{Environment.GetEnvironmentVariable("PATH")}";
        start.Environment["HOME"] = start.Environment["TMPDIR"] = Directory;
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        // Of the tests; the product would wonder about it.
        start.Environment.Remove("PATRONI_RAFT_ROOT");
        return start;
    }

    /// <summary>Runs a command of a document, however it ends; output and errors come as one text, as on a terminal.</summary>
    /// <exception cref="TimeoutException">It did not end; with what it said until then.</exception>
    public async Task<(int Code, string Output)> BashAsync(string command, int seconds, Dictionary<string, string>? variables = null)
    {
        // Its output goes to a file: whatever a command leaves running would keep a pipe open.
        string shown = Path.Combine(Directory, "." + Path.GetRandomFileName());
        ProcessStartInfo start = Prepare("bash", "--norc", "-c", $"exec >'{shown}' 2>&1 </dev/null\n{command}");
        foreach ((string name, string value) in variables ?? []) start.Environment[name] = value;
        try
        {
            return ((await Shell.ToEndAsync(start, "", seconds)).ExitCode, await File.ReadAllTextAsync(shown));
        }
        catch (TimeoutException)
        {
            throw new TimeoutException($"'{command}' did not end within {seconds} s: {await File.ReadAllTextAsync(shown)}");
        }
    }

    public void Dispose() => System.IO.Directory.Delete(Directory, recursive: true);
}
