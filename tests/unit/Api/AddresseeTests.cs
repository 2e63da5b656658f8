using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Routing;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

public sealed class AddresseeTests
{
    [Theory]
    [InlineData("Raft-Member")]
    [InlineData("Raft-Cluster")]
    public async Task Every_route_refuses_a_request_with_another_name(string header)
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        foreach (ApiRoute route in RouteTable.All)
        {
            (int status, _, HttpResponseMessage response) = await api.SendForHeadersAsync(route.Methods[0], route.Path, null, (header, "other"));
            Assert.Equal((route.Path, 421), (route.Path, status));
            Assert.Equal(ReplyCodes.Misdirected, response.Headers.GetValues(ReplyCodes.Header).Single());
        }
    }

    [Fact]
    public async Task Own_names_are_accepted_in_percent_encoding()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        string name = api.Node.Snapshot.Self.Value, encoded = $"%{(int)name[0]:X2}{name[1..]}";
        Assert.Equal(200, (await api.SendAsync("GET", "/cluster", null, ("Raft-Member", encoded), ("Raft-Cluster", api.Node.Snapshot.Scope))).Status);
    }
}
