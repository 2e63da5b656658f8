using System.Net;
using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Api;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.UnitTests.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>The REST API during a change of its credentials.</summary>
public sealed class SecondCredentialsTests
{
    private static readonly ApiOptions New = ApiFixture.Options with { Authentication = new("ops", "new"), TrustsLoopback = false };

    [Theory]
    [InlineData("ops:new", 202)]
    [InlineData("admin:old", 202)]
    [InlineData("admin:new", 401)]
    [InlineData("ops:", 401)]
    public async Task Both_logins_are_accepted_and_no_mixture(string login, int status)
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: New with { SecondAuthentication = new("admin", "old") });
        Assert.Equal(status, (await api.SendAsync("POST", "/reload", null, Basic(login))).Status);
    }

    [Theory]
    [InlineData("new", HttpStatusCode.Accepted)]
    [InlineData("wrong", HttpStatusCode.Unauthorized)]
    public async Task Agent_without_a_raft_password_sends_its_second_login_after_a_refusal(string second, HttpStatusCode status)
    {
        await using ApiFixture api = await ApiFixture.StartAsync(options: New);
        using var fixture = new ConfigurationFixture();
        NodeConfiguration node = fixture.Load(ConfigurationFixture.Minimal,
            set: [$"restapi.authentication={{username: admin, password: old, second_username: ops, second_password: {second}}}"]).Configuration!;
        using var peers = new PeerApi(new(new(), node), null);
        using HttpResponseMessage answer = await peers.PostAsync($"{api.Client.BaseAddress}reload", null, "{}"u8.ToArray(), CancellationToken.None);
        Assert.Equal(status, answer.StatusCode);
    }

    internal static (string Name, string Value) Basic(string login) => ("Authorization", "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes(login)));
}
