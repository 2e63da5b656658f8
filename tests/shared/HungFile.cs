using System.Diagnostics;

namespace Patroni.Raft.Tests.Shared;

/// <summary>A file on a disk that hangs: whoever opens it waits until the test is over with it. A pipe that nobody writes is such a file.</summary>
internal sealed class HungFile : IDisposable
{
    private string path;

    /// <summary>Makes it, or replaces a file in one step: whoever writes that one meanwhile would make it anew.</summary>
    public HungFile(string path)
    {
        this.path = path;
        using var program = Process.Start("mkfifo", ["-m", "600", path + ".pipe"]);
        program.WaitForExit();
        if (program.ExitCode != 0) throw new IOException($"mkfifo ended with {program.ExitCode} for {path}");
        File.Move(path + ".pipe", path, overwrite: true);
    }

    /// <summary>Who waits goes on waiting, and who comes now finds nothing there.</summary>
    public void MoveAway()
    {
        string away = path + ".hung";
        File.Move(path, away, overwrite: true);
        path = away;
    }

    /// <summary>Lets everybody go on.</summary>
    public void Dispose()
    {
        if (!File.Exists(path)) return;
        // Opened for both, a pipe never waits for the other side.
        using (new FileStream(path, FileMode.Open, FileAccess.ReadWrite)) File.Delete(path);
    }
}
