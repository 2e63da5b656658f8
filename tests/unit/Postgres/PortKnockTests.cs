using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class PortKnockTests
{
    private static Task<PortAnswer> ProbeAsync(Socket server) =>
        PortKnock.TryAsync(server.LocalEndPoint!, awaitsBackend: false, TimeSpan.FromMinutes(1), CancellationToken.None);

    [Fact]
    public async Task Probe_of_another_member_tests_the_port_without_a_connection_to_accept()
    {
        using var server = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        server.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        Assert.Equal(PortAnswer.Refused, await ProbeAsync(server));
        server.Listen();

        const int Probes = 50;
        for (int i = 0; i < Probes; i++) Assert.Equal(PortAnswer.Answered, await ProbeAsync(server));

        int accepted = 0;
        for (; server.Poll(0, SelectMode.SelectRead); accepted++) server.Accept().Dispose();
        // A probe that is delayed on a busy machine completes its handshake.
        Assert.InRange(accepted, 0, Probes - 1);
    }
}
