using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>Two servers on one host.</summary>
public sealed class ServerIdentityTests
{
    [Fact]
    public async Task Address_and_session_of_another_server_are_recognized()
    {
        await using TestInstance own = await TestInstance.PrimaryAsync("a"), other = await TestInstance.PrimaryAsync("rehearsed");
        Postmaster postmaster = own.Controller.Current!;
        var identity = new ServerIdentity();

        Assert.True(identity.IsAddressTaken(postmaster, other.Settings));
        Assert.False(identity.IsAddressTaken(postmaster, own.Settings));
        Assert.True(identity.IsSessionForeign(postmaster, await BackendAsync(other)));
        Assert.False(identity.IsSessionForeign(postmaster, await BackendAsync(own)));

        static async Task<int> BackendAsync(TestInstance instance) =>
            Assert.IsType<StatusResult.Answered>(await instance.Reader.ReadAsync(TimeSpan.FromSeconds(Wait.Seconds))).Backend;
    }
}
