using Patroni.Raft.Api;
using Patroni.Raft.Api.Hosting;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

public sealed class SecretEndpointTests
{
    private const string Path = "/raft/secrets";

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Fingerprints_need_a_signature_or_credentials_even_if_the_api_is_open(bool hasRaftPassword, bool hasLogin)
    {
        ApiOptions options = ApiFixture.Options with
        {
            TrustsLoopback = false,
            HasClusterSecret = hasRaftPassword,
            Authentication = hasLogin ? new("admin", "hunter2") : null,
        };
        await using ApiFixture api = await ApiFixture.StartAsync(options: options);
        Assert.Equal(401, (await api.SendAsync("GET", Path)).Status);
        Assert.Equal(hasRaftPassword ? 200 : 401, (await api.SendAsync("GET", Path, null, await api.SignAsync("GET", Path))).Status);
        (int status, string text) = await api.SendAsync("GET", Path, null, SecondCredentialsTests.Basic("admin:hunter2"));
        Assert.Equal(hasLogin ? 200 : 401, status);
        Assert.DoesNotContain("hunter2", text);
    }
}
