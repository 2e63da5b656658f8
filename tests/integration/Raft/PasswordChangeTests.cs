using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Node;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Raft;

/// <summary>Which changes of the Raft password a running node refuses.</summary>
public sealed class PasswordChangeTests : InProcessGroup
{
    private const string Old = "the old long password", New = "the new long password", Wrong = "a mistyped password";

    [Theory]
    [InlineData("tcp")]
    [InlineData("http")]
    public async Task Password_is_removed_only_if_no_peer_is_lost_and_a_majority_confirms(string transport)
    {
        await StartAsync(transport, adjust: static options => options with { Security = RaftSecurity.Password(Old, "lab") });
        (Voter last, RaftPasswordManager[] nodes) = (Voters[2], [.. Voters.Select(static voter => voter.Node.Passwords!)]);
        string lastAddress = RaftAddress.Format(last.Node.SelfEndPoint);
        Assert.Contains("raft.second_password is shorter", await nodes[0].WhyRefusedAsync(Old, "short", []));
        Assert.Null(await nodes[0].WhyRefusedAsync(Old, New, []));

        nodes[0].Use(Old, New);
        nodes[1].Use(Old, New);
        Assert.Contains(lastAddress, await nodes[0].WhyRefusedAsync(New, null, []));

        // A member that is cut off already blocks nothing, and can be corrected by a reload.
        nodes[2].Use(Wrong, null);
        Assert.Null(await nodes[0].WhyRefusedAsync(New, null, []));
        Assert.Null(await nodes[2].WhyRefusedAsync(New, null, []));

        await StopAsync(last);
        Assert.Null(await nodes[0].WhyRefusedAsync(New, null, []));
        await StopAsync(Voters[1]);
        Assert.Contains(lastAddress, await nodes[0].WhyRefusedAsync(New, null, []));
    }
}
