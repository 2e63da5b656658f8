using Xunit;

namespace Patroni.Raft.ChaosTests.Cluster;

/// <summary>Signals for single PostgreSQL processes. <see cref="Thaw"/> continues those that were stopped.</summary>
internal sealed partial class ChaosNode
{
    /// <summary>The PostgreSQL processes whose title contains all of these words.</summary>
    public IReadOnlyList<int> PostgresTitled(params string[] words)
    {
        IReadOnlyList<int> own = PostgresProcesses;
        return ProcessControl.Where(id => own.Contains(id) && words.All(File.ReadAllText($"/proc/{id}/cmdline").Contains));
    }

    /// <summary>Sends SIGSTOP to those processes, and fails if there is none.</summary>
    public void SuspendPostgres(params string[] words)
    {
        IReadOnlyList<int> found = PostgresTitled(words);
        Assert.True(found.Count > 0, $"{Name} has no PostgreSQL process with the title '{string.Join(' ', words)}'");
        foreach (int id in found) ProcessControl.Signal(id, ProcessControl.SigStop);
    }
}
