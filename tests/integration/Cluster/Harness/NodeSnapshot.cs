using Patroni.Raft.Guard.Protocol;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A crash-consistent copy of a running node's data, state and Raft directories, like the snapshot of a virtual machine's disk.</summary>
internal sealed class NodeSnapshot(TestNode node, string copy)
{
    /// <summary>Suspends the node's processes during the copy. The lease must outlast that.</summary>
    public static async Task<NodeSnapshot> TakeAsync(TestNode node)
    {
        string copy = $"{node.Directory}.snapshot-{Guid.NewGuid():N}";
        HashSet<int> suspended = [];
        try
        {
            // A process can fork between the scan and the signal.
            while (node.Guards.Prepend(node.AgentId).Concat(node.PostgresProcesses).Where(suspended.Add).ToArray() is { Length: > 0 } found)
                foreach (int id in found) ProcessControl.Signal(id, ProcessControl.SigStop);
            await Shell.MustAsync("cp", "-a", node.Directory, copy);
        }
        finally
        {
            foreach (int id in suspended) ProcessControl.Signal(id, ProcessControl.SigCont);
        }
        return new(node, copy);
    }

    /// <summary>Replaces all directories of the stopped node. A snapshot can be restored once.</summary>
    public Task RestoreAsync() => ReplaceAsync(node.Directory, copy);

    /// <summary>Replaces only the data directory of the stopped node.</summary>
    public Task RestoreDataAsync() => ReplaceAsync(node.DataDirectory, CopiedData);

    /// <summary>Copies the data over the stopped node's directory, so that newer files stay.</summary>
    public Task OverlayDataAsync(string part = ".") => Shell.MustAsync("cp", "-a", $"{CopiedData}/{part}", node.DataDirectory);

    /// <summary>Replaces the data directory of the stopped node but keeps its WAL, as when pg_wal is on a volume of its own.</summary>
    public async Task RestoreDataWithoutWalAsync()
    {
        await TestCluster.RemoveAsync(Path.Combine(CopiedData, "pg_wal"));
        Directory.Move(Path.Combine(node.DataDirectory, "pg_wal"), Path.Combine(CopiedData, "pg_wal"));
        await RestoreDataAsync();
    }

    private string CopiedData => Path.Combine(copy, Path.GetRelativePath(node.Directory, node.DataDirectory));

    private async Task ReplaceAsync(string directory, string with)
    {
        // The guard's files are on tmpfs and do not survive a reboot.
        new GuardFiles(node.DataDirectory).Remove();
        await TestCluster.RemoveAsync(directory);
        Directory.Move(with, directory);
    }
}
