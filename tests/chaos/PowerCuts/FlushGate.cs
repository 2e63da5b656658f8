using System.Net.Sockets;
using System.Text;
using Patroni.Raft.ChaosTests.Cluster;

namespace Patroni.Raft.ChaosTests.PowerCuts;

/// <summary>A call of fsync, fdatasync or syncfs that the product is about to make.</summary>
internal sealed record Flush(string Thread, string Call, string Path);

/// <summary>Sees every flush of the product before it happens, through flush-gate.c, and can hold it back.</summary>
internal sealed class FlushGate : IDisposable
{
    private readonly Socket listener = new(AddressFamily.Unix, SocketType.Seqpacket, ProtocolType.Unspecified);
    private readonly List<Socket> held = [];
    private readonly Thread thread;

    public FlushGate(ChaosCluster cluster, Func<Flush, bool> holds)
    {
        listener.Bind(new UnixDomainSocketEndPoint(SocketOf(cluster)));
        listener.Listen();
        // Raft commits wait for the answers, so they must not depend on the thread pool.
        thread = new(() => Serve(holds)) { IsBackground = true };
        thread.Start();
    }

    /// <summary>Call this before the nodes run anything.</summary>
    public static void Install(ChaosCluster cluster)
    {
        string library = Path.Combine(cluster.Root, "flush-gate.so");
        Shell.Run("cc", "-shared", "-fPIC", $"-DGATE=\"{SocketOf(cluster)}\"", "-o", library,
            Path.Combine(AppContext.BaseDirectory, "PowerCuts", "flush-gate.c"));
        // The inherited library is the cache for initdb.
        string preload = $"LD_PRELOAD={library} {Environment.GetEnvironmentVariable("LD_PRELOAD")}";
        foreach (ChaosNode node in cluster.Nodes) node.Prefix = [.. node.Prefix, "env", preload];
    }

    public void Dispose()
    {
        listener.Dispose();
        thread.Join();
        held.ForEach(static caller => caller.Dispose());
    }

    private static string SocketOf(ChaosCluster cluster) => Path.Combine(cluster.Root, "flush-gate");

    private void Serve(Func<Flush, bool> holds)
    {
        byte[] buffer = new byte[2048];
        try
        {
            while (true)
            {
                Socket caller = listener.Accept();
                string[] words = Encoding.UTF8.GetString(buffer, 0, caller.Receive(buffer, SocketFlags.None, out _)).Split(' ', 3);
                if (words.Length == 3 && holds(new(words[0], words[1], words[2]))) held.Add(caller);
                else caller.Dispose();
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The gate was closed.
        }
    }
}
