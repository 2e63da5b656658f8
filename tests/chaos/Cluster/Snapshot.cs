namespace Patroni.Raft.ChaosTests.Cluster;

/// <summary>A copy of a node's data, state and Raft directories, like a snapshot of its machine's disks.</summary>
internal sealed class Snapshot(ChaosCluster cluster, ChaosNode node)
{
    private readonly string place = Path.Combine(cluster.Root, "snapshots", node.Name);

    public bool Exists => Directory.Exists(place);

    private string Prepared => node.DataDirectory + ".snapshot";

    private string[] Directories => [node.DataDirectory, node.DataDirectory + ".agent", node.RaftDirectory];

    /// <summary>Replaces the copy. The node must be frozen, so that the copy is crash-consistent.</summary>
    public async Task TakeAsync()
    {
        Remove(place);
        Directory.CreateDirectory(place);
        await Shell.MustAsync("cp", ["-a", .. Directories, place]);
    }

    /// <summary>Copies the data directory to the node's disk while the node still runs, so that the node is down only briefly.</summary>
    public async Task PrepareAsync()
    {
        Remove(Prepared);
        await Shell.MustAsync("cp", "-a", CopyOf(node.DataDirectory), Prepared);
    }

    /// <summary>Puts the prepared copy in place of the directories, as after a reboot. No process of the node may run.</summary>
    public async Task RestoreAsync()
    {
        foreach (string directory in Directories)
        {
            Remove(directory);
            if (directory == node.DataDirectory) Directory.Move(Prepared, directory);
            else await Shell.MustAsync("cp", "-a", CopyOf(directory), directory);
        }
        node.Reboot();
        // A later power loss must not take the restored files away.
        await Shell.MustAsync("sync", "--file-system", node.DataDirectory, node.RaftDirectory);
    }

    private string CopyOf(string directory) => Path.Combine(place, Path.GetFileName(directory));

    private static void Remove(string directory)
    {
        if (Directory.Exists(directory)) Directory.Delete(directory, recursive: true);
    }
}
