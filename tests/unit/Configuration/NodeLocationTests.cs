using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>The cluster's parameters are checked with the paths that the node's own file sets.</summary>
public sealed class NodeLocationTests
{
    [Fact]
    public async Task A_library_is_found_through_the_nodes_own_path_and_other_local_values_hide_nothing()
    {
        using ConfigurationFixture fixture = new();
        fixture.Write("", "own.so");
        NodeConfiguration node = fixture.Load(ConfigurationFixture.Minimal, set:
        [
            $"postgresql.bin_dir={Environment.GetEnvironmentVariable("PG_BIN_DIR") ?? "/usr/lib/postgresql/15/bin"}",
            $"postgresql.parameters={{dynamic_library_path: {fixture.Directory}, work_mem: 1MB}}",
            "bootstrap.dcs.postgresql.parameters={shared_preload_libraries: own}",
        ]).Configuration!;
        Assert.Empty(ParameterCheck.OfFile(node));
        Assert.Null(await WhyRefusedAsync("shared_preload_libraries", "own"));
        Assert.NotNull(await WhyRefusedAsync("shared_preload_libraries", "absent"));
        Assert.NotNull(await WhyRefusedAsync("work_mem", "much"));

        Task<string?> WhyRefusedAsync(string name, string value) => ParameterCheck.WhyRefusedAsync(
            node, $$"""{ "postgresql": { "parameters": { "{{name}}": "{{value}}" } } }""", ClusterState.Empty, default);
    }
}
