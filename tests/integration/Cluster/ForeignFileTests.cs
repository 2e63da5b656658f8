using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Api;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Files in the shapes that readers bring from elsewhere start when the section of the store is exchanged; before, the first error says so.</summary>
public sealed partial class ForeignFileTests
{
    [Theory]
    [InlineData("tutorial")]
    [InlineData("ansible-role")]
    [InlineData("container-image")]
    [InlineData("distribution")]
    public async Task A_file_starts_when_the_section_of_the_store_is_exchanged(string shape)
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1 });
        await cluster.RunAsync(async () =>
        {
            TestNode node = cluster.Nodes[0];
            string text = (await File.ReadAllTextAsync(Path.Combine(Repository.Root, "tests/integration/Cluster/Files", shape + ".yml")))
                .Replace("{api}", $"{node.ApiPort}").Replace("{postgres}", $"{node.PostgresPort}").Replace("{data}", node.DataDirectory)
                .Replace("{bin}", Product.PostgresBinaries).Replace("{root}", cluster.Root);
            string file = Path.Combine(cluster.Root, shape + ".yml");

            await File.WriteAllTextAsync(file, text);
            Printed refused = await Product.RunAsync(cluster.Root, ["run", file]);
            Assert.NotEqual(0, refused.ExitCode);
            Assert.Contains("replace this section with 'raft'", refused.Error.Split('\n').First(line => line.StartsWith("Error", StringComparison.Ordinal)));

            string raft = $"raft:\n  self_addr: {node.RaftAddress}\n  data_dir: {node.RaftDirectory}\n";
            Assert.Single(Store().Matches(text));
            await File.WriteAllTextAsync(file, Store().Replace(text, raft));
            node.Start(file);
            await Wait.UntilAsync("the node to be primary", node.IsPrimaryAsync, 180);
        });
    }

    [GeneratedRegex(@"^(?:etcd|etcd3|kubernetes):\n(?:[ ]+.*\n)+", RegexOptions.Multiline)]
    private static partial Regex Store();
}
