using System.Diagnostics;
using Patroni.Raft.Linux;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>Processes that do nothing but stand in /proc: a look at all processes of the machine takes longer among them.</summary>
internal sealed class Crowd : IDisposable
{
    private readonly Process parent;

    private Crowd(Process parent) => this.parent = parent;

    /// <summary>Processes that sleep.</summary>
    public static Crowd Of(int count) => Start($"for i in $(seq {count}); do sleep 600 & done; echo ready; wait");

    /// <summary>Processes that have ended and that nobody reaps.</summary>
    public static Crowd OfZombies(int count)
    {
        // Its children outlive the shell that would reap them: the program that takes its place does not.
        Crowd crowd = Start($"for i in $(seq {count}); do read -r <&3 & done 3< <(sleep 600); echo ready; exec sleep 600");
        return crowd.BecomeZombies(count);
    }

    private Crowd BecomeZombies(int count)
    {
        using var table = new Patroni.Raft.Postgres.Processes.ProcessTable();
        using var found = new PidSet(8192);
        if (!SpinWait.SpinUntil(() => table.RunsServer(parent.Id, out _) == 0 && File.ReadAllText($"/proc/{parent.Id}/comm").Trim() == "sleep",
            TimeSpan.FromSeconds(60)))
            throw new InvalidOperationException("the crowd's parent did not change");
        if (table.Family(parent.Id, found) != 0 || found.Count < count) throw new InvalidOperationException($"{found.Count} of {count} gathered");
        for (int i = 0; i < found.Count; i++) _ = Libc.Kill(found[i], Libc.SigKill);
        return this;
    }

    private static Crowd Start(string script)
    {
        var start = new ProcessStartInfo("/usr/bin/setsid", ["/bin/bash", "-c", script]) { RedirectStandardOutput = true, WorkingDirectory = "/" };
        var parent = Process.Start(start)!;
        if (parent.StandardOutput.ReadLine() != "ready") throw new InvalidOperationException("the crowd did not gather");
        return new(parent);
    }

    public void Dispose()
    {
        // Its session is its own: everything in its process group.
        _ = Libc.Kill(-parent.Id, Libc.SigKill);
        parent.WaitForExit();
        parent.Dispose();
    }
}
