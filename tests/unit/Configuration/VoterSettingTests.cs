using Patroni.Raft.Agent.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>The setting <c>raft.voter</c>.</summary>
public sealed class VoterSettingTests : IDisposable
{
    private readonly ConfigurationFixture fixture = new();

    public void Dispose() => fixture.Dispose();

    [Fact]
    public void Witness_cannot_be_a_non_voter() =>
        Assert.Equal("raft.voter", Assert.Single(fixture.Load(ConfigurationFixture.Minimal, witness: true, set: ["raft.voter=false"]).Problems).Path);

    [Fact]
    public void Reload_applies_the_setting_without_asking_for_a_restart()
    {
        var request = new ConfigurationRequest { Path = fixture.Write(ConfigurationFixture.Minimal), BaseDirectory = fixture.Directory };
        var store = new ConfigurationStore(request, ConfigurationLoader.Load(request).Configuration!);
        Assert.True(store.Current.Raft.IsVoter);
        fixture.Write(ConfigurationFixture.Minimal.Replace("data_dir: raft", "data_dir: raft\n  voter: false", StringComparison.Ordinal));
        Assert.DoesNotContain(store.Reload().Notices, static notice => notice.StartsWith("raft changed", StringComparison.Ordinal));
        Assert.False(store.Current.Raft.IsVoter);
    }

    [Fact]
    public void Non_voter_has_nofailover_and_nosync_whatever_its_tags_say()
    {
        string[] set = ["tags.nofailover=false", "tags.sync_priority=5", "tags.clonefrom=true"];
        TagSettings tags = fixture.Load(ConfigurationFixture.Minimal, set: set).Configuration!.AsNonVoter().Tags;
        Assert.Equal((0, 0, true), (tags.FailoverPriority, tags.SyncPriority, tags.CloneFrom));
    }
}
