using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Conditions;
using Xunit;
using static Patroni.Raft.UnitTests.Configuration.ConfigurationFixture;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary><c>second_password</c> in the configuration, and what a reload takes of the secrets.</summary>
public sealed class SecondPasswordTests : IDisposable
{
    private const string Raft = "raft.password=the-first-long-password", Api = "restapi.authentication={username: u, password: p}";
    private readonly ConfigurationFixture fixture = new();

    public void Dispose() => fixture.Dispose();

    [Theory]
    [InlineData("raft.second_password=the-second-long-password", true)]
    [InlineData("raft.second_password=the-first-long-password", false)]
    [InlineData("restapi.authentication.second_password=q", true)]
    [InlineData("restapi.authentication.second_password=p", false)]
    [InlineData("postgresql.authentication.replication.second_password=c", true)]
    [InlineData("postgresql.authentication.replication.second_password=b", false)]
    public void Second_password_is_a_warning_unless_it_equals_the_first(string setting, bool warns) =>
        Assert.Equal(warns ? [SecurityCodes.SecondPassword] : [], SecurityWarnings.Of(fixture.Load(Minimal, set: [Raft, Api, setting]).Configuration!));

    [Theory]
    [InlineData("raft.second_password")]
    [InlineData("restapi.authentication.second_username")]
    [InlineData("postgresql.authentication.rewind.second_password")]
    public void Key_that_would_have_no_effect_is_refused(string key) =>
        Assert.Equal(key, Assert.Single(fixture.Load(Minimal, set: [Api, "postgresql.authentication.rewind.username=r", $"{key}=x"]).Problems).Path);

    [Fact]
    public void Reload_neither_adds_a_raft_password_nor_advertises_https_before_the_restart()
    {
        var request = new ConfigurationRequest { Path = fixture.Write(Minimal), BaseDirectory = fixture.Directory };
        var store = new ConfigurationStore(request, ConfigurationLoader.Load(request).Configuration!);
        fixture.Write(Minimal.Replace("raft:\n", "  certfile: api.crt\nraft:\n  password: the-first-long-password\n"));
        Assert.StartsWith("raft changed", Assert.Single(store.Reload().Notices));
        Assert.Equal((null, "http://127.0.0.1:8008"), (store.Current.Raft.Password, store.Current.RestApi.Url));
    }
}
