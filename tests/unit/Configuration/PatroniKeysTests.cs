using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>No documented key of Patroni is forgotten, and none that matters is accepted and not done.</summary>
public sealed class PatroniKeysTests
{
    private static readonly (string Place, SettingSchema Root)[] Places = [("file", LocalConfigurationSchema.Root),
        ("dynamic", DynamicConfigurationSchema.Root)];

    /// <summary>Without effect on data and availability; a key that is added here needs that thought.</summary>
    private static readonly string[] Harmless = ["thread_pool_size", "thread_stack_size", "log.deduplicate_heartbeat_logs", "restapi.thread_pool_size"];

    [Fact]
    public void Every_key_of_a_file_and_of_the_dynamic_configuration_is_known() =>
        Assert.All(
            Places, place => Assert.All(PatroniKeys.Of(place.Place),
                key => Assert.True(PatroniKeys.StandingOf(place.Root, key) is not null, $"{key} is forgotten")));

    [Fact]
    public void Every_environment_variable_is_known()
    {
        string[] elsewhere = [EnvironmentVariables.WholeConfiguration, "PATRONICTL_CONFIG_FILE", "PG_MALLOC_ARENA_MAX", "PATRONI_CITUS_GROUP",
            "PATRONI_CITUS_DATABASE"];
        Assert.All(PatroniKeys.Of("environment"),
            name => Assert.True(EnvironmentVariables.Known.ContainsKey(name) || elsewhere.Contains(name), $"{name} is forgotten"));
    }

    [Fact]
    public void Only_harmless_keys_have_no_effect() =>
        Assert.Equal(
            Harmless, Places.SelectMany(
                place => PatroniKeys.Of(place.Place).Where(key => PatroniKeys.StandingOf(place.Root, key)?.Standing == KeyStanding.NoEffect)));

    /// <summary>Who writes such a key reads that it has no effect, at start and from --validate-config.</summary>
    [Fact]
    public void Keys_without_effect_are_said()
    {
        using var fixture = new ConfigurationFixture();
        ConfigurationResult read = fixture.Load(ConfigurationFixture.Minimal,
            set: [.. Harmless.Select(key => $"{key}={(key.EndsWith("logs", StringComparison.Ordinal) ? "true" : "65536")}")]);
        Assert.Empty(read.Problems);
        Assert.All(Harmless, key => Assert.Contains(read.Notices, notice => notice.StartsWith($"{key} has no effect: ", StringComparison.Ordinal)));
    }
}
