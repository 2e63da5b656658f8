using System.Text.Json;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.Cli.Sandbox.Checking;

namespace Patroni.Raft.ChaosTests;

/// <summary>What a run leaves in the directory CHAOS_RESULTS: everything that clients saw, one JSON document a line, and what the nodes wrote.</summary>
internal static class Results
{
    public static void Save(ChaosCluster cluster, History history, string layout)
    {
        if (Environment.GetEnvironmentVariable("CHAOS_RESULTS") is not { Length: > 0 } root) return;
        string directory = Path.Combine(root, layout.Replace(' ', '-'));
        Directory.CreateDirectory(directory);
        Write(directory, "appends", history.Appends);
        Write(directory, "reads", history.Reads);
        Write(directory, "pulses", history.Pulses);
        Write(directory, "thaws", history.Thaws);
        Write(directory, "unwatched", history.Unwatched);
        Write(directory, "hand-promotions", history.HandPromotions);
        Write(directory, "loss-claims", history.LossClaims);
        Write(directory, "final", history.Final);
        foreach (string log in Directory.EnumerateFiles(cluster.Root, "*.log")) Copy(log, Path.Combine(directory, Path.GetFileName(log)));
        foreach (ChaosNode node in cluster.Nodes)
        {
            foreach (string log in Find(node.DataDisk.Path, "postgres*.log")) Copy(log, Path.Combine(directory, $"{node.Name}.{Path.GetFileName(log)}"));
            foreach (string file in Find(node.RaftDirectory, "*"))
                Copy(file, Path.Combine(directory, node.Name + ".raft", Path.GetRelativePath(node.RaftDirectory, file)));
            foreach (string file in Directory.EnumerateFiles(cluster.Root, "*.json")) Copy(file, Path.Combine(directory, Path.GetFileName(file)));
        }
    }

    private static IEnumerable<string> Find(string directory, string pattern) =>
        Directory.Exists(directory) ? Directory.EnumerateFiles(directory, pattern, SearchOption.AllDirectories) : [];

    private static void Write<T>(string directory, string name, IEnumerable<T> records) =>
        File.WriteAllLines(Path.Combine(directory, name + ".jsonl"), records.Select(record => JsonSerializer.Serialize(record)));

    private static void Copy(string from, string to)
    {
        try
        {
            Directory.CreateDirectory(Path.GetDirectoryName(to)!);
            File.Copy(from, to, overwrite: true);
        }
        catch (IOException)
        {
            // A running node moved or removed it.
        }
    }
}
