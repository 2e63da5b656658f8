using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A member that comes back as somebody else is refused, says why, and goes on as who it was.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class OtherIdentityTests(SharedCluster shared)
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task A_renamed_node_is_refused_with_both_names_and_goes_on_under_its_former_one(bool nameWasNoted) => shared.RunAsync(async cluster =>
    {
        TestNode replica = await cluster.ReplicaAsync();
        string note = Path.Combine(replica.RaftDirectory, "name");
        await Wait.UntilAsync("the name to be noted", () => Task.FromResult(File.Exists(note)));
        replica.Crash();
        // An earlier version noted none; then the replicated state knows.
        if (!nameWasNoted) File.Delete(note);
        JsonObject document = StartRefusalTests.Merged(cluster.Document, (JsonObject)cluster.Document["nodes"]![replica.Name]!);
        document["name"] = "renamed";
        Printed refused = await RefusedAsync(cluster, document, []);
        Assert.Contains("renamed", refused.Error, StringComparison.Ordinal);
        Assert.Contains($"raft remove {replica.Name}", refused.Error, StringComparison.Ordinal);
        replica.Start();
        await cluster.WholeAsync();
    });

    [Fact]
    public Task A_node_with_another_raft_password_is_refused() => shared.RunAsync(async cluster =>
    {
        TestNode replica = await cluster.ReplicaAsync();
        replica.Crash();
        JsonObject document = (JsonObject)cluster.Document.DeepClone();
        document["raft"]!["password"] = "another-password-and-long-enough";
        Printed refused = await RefusedAsync(cluster, document, ["--name", replica.Name]);
        Assert.Contains("raft.password", refused.Error, StringComparison.Ordinal);
        replica.Start();
        await cluster.WholeAsync();
    });

    private static async Task<Printed> RefusedAsync(TestCluster cluster, JsonObject document, string[] arguments)
    {
        string file = Path.Combine(cluster.Root, "other.json");
        await File.WriteAllTextAsync(file, document.ToJsonString());
        Printed refused = await Product.RunAsync(cluster.Root, ["run", file, .. arguments]);
        Assert.NotEqual(0, refused.ExitCode);
        return refused;
    }
}
