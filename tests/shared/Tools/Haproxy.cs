using System.Diagnostics;

namespace Patroni.Raft.Tests.Shared;

/// <summary>HAProxy with the file that the product ships; only addresses and ports are put in.</summary>
internal sealed class Haproxy : IAsyncDisposable
{
    private const string Shipped = "packaging/haproxy.cfg";
    private readonly Process process;

    private Haproxy(Process process, int writePort, int readPort) => (this.process, WritePort, ReadPort) = (process, writePort, readPort);

    /// <summary>The port that leads to the primary (5000 in the file).</summary>
    public int WritePort { get; }

    /// <summary>The port that leads to replicas (5001 in the file).</summary>
    public int ReadPort { get; }

    /// <summary>Starts it in front of a cluster.</summary>
    /// <param name="cluster">The cluster.</param>
    /// <param name="authority">The authority of the API's certificates; null for an API without TLS.</param>
    /// <param name="client">The certificate and key for checks; null if the API asks for none.</param>
    /// <param name="address">The address on which it accepts clients.</param>
    public static async Task<Haproxy> StartAsync(ICluster cluster, string? authority = null, string? client = null, string address = "127.0.0.1")
    {
        int writePort = Ports.Free(), readPort = Ports.Free(), rolesPort = Ports.Free();
        string shipped = Product.ReadShipped(Shipped);
        // What the comments at the top of the file say to add.
        string tls = authority is null
            ? ""
            : " " + TlsOptions(shipped).Replace("/etc/haproxy/patroni-ca.crt", authority)
                .Replace("crt /etc/haproxy/patroni-client.pem", client is null ? "" : $"crt {client}");
        string text = Replace(Replace(shipped, "bind *:5000", $"bind {address}:{writePort}"), "bind *:5001", $"bind {address}:{readPort}");
        text = Replace(Replace(text, ":5002\n", $":{rolesPort}\n"), " 5002\n", $" {rolesPort}\n");
        HarnessNode[] nodes = [.. cluster.DataNodes];
        for (int i = 0; i < 3; i++)
        {
            string name = $"node{i + 1}", sample = $"10.0.0.{i + 1}:5432";
            text = i < nodes.Length
                ? Replace(Replace(text, $"{sample} check port 8008", $"{sample} check port {nodes[i].ApiPort}{tls}"), sample,
                    $"{nodes[i].Address}:{nodes[i].PostgresPort}")
                : string.Join('\n', text.Split('\n').Where(line => !line.Contains(name, StringComparison.Ordinal)));
        }
        // Further nodes only serve readers. Their backend is the last section.
        foreach (HarnessNode node in nodes.Skip(3))
            text += $"    server {node.Name} {node.Address}:{node.PostgresPort} check port {node.ApiPort}{tls}\n";
        string file = Path.Combine(cluster.Root, "haproxy.cfg");
        await File.WriteAllTextAsync(file, text);
        await Shell.MustAsync("haproxy", "-c", "-f", file);
        return new(Product.StartProgramLogged(cluster.Root, Path.ChangeExtension(file, "log"), ["haproxy", "-db", "-f", file]), writePort, readPort);
    }

    public async ValueTask DisposeAsync()
    {
        if (!process.HasExited) process.Kill();
        await process.WaitForExitAsync();
        process.Dispose();
    }

    private static string TlsOptions(string text) =>
        string.Join(' ', text.Split('\n').Where(line => line.StartsWith("#   ", StringComparison.Ordinal)).Select(line => line[4..]));

    private static string Replace(string text, string shipped, string here) =>
        text.Contains(shipped, StringComparison.Ordinal)
            ? text.Replace(shipped, here, StringComparison.Ordinal)
            : throw new InvalidDataException($"{Shipped} has no '{shipped}'");
}
