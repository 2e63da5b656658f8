using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Cli.Sandbox.Relay;
using Xunit;
using static Patroni.Raft.IntegrationTests.Sandbox.WireClient;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>The sandbox's relay between clients and a real PostgreSQL server.</summary>
public sealed class ClientRelayTests : IClassFixture<ClientRelayTests.Server>, IDisposable
{
    private const string Insert = "INSERT INTO t VALUES (1)";

    private readonly ClientRelay relay = new();
    private readonly TaskCompletionSource limit = new();
    private readonly IPEndPoint address;
    private readonly WireClient client, direct;
    private int? target;

    public ClientRelayTests(Server server)
    {
        target = server.Port;
        address = relay.Add(new(IPAddress.Loopback, 0), "a primary", () => Task.FromResult(target));
        relay.Open();
        (client, direct) = (new(address), new(new(IPAddress.Loopback, server.Port)));
        Assert.Equal(("", ""), (client.Ask(Startup), direct.Ask(Startup)));
        Assert.Equal("DROP TABLE, CREATE TABLE",
            direct.Ask(Query("DROP TABLE IF EXISTS t; CREATE TABLE t (id int UNIQUE INITIALLY DEFERRED, note text)")));
    }

    public static TheoryData<bool, string> Commits => InBothProtocols(
        Insert,
        $"{Insert} RETURNING id",
        $"{Insert}; SELECT 1",
        $"BEGIN | {Insert} | SELECT 1 | COMMIT",
        $"BEGIN; {Insert}; END",
        $"BEGIN | {Insert} | COMMIT AND CHAIN",
        $"BEGIN | {Insert} | SAVEPOINT s | SELECT 1 / 0 | ROLLBACK TO s | COMMIT",
        $"BEGIN | {Insert} | PREPARE TRANSACTION 'p' | COMMIT PREPARED 'p'",
        $"DO $$BEGIN {Insert};END$$");

    public static TheoryData<bool, string> OtherRequests => InBothProtocols(
        "SELECT 'COMMIT' | SET work_mem = 1000 | COMMIT | DELETE FROM t | COPY (SELECT 1) TO STDOUT",
        "BEGIN | SELECT 1 | COMMIT",
        $"BEGIN | {Insert} | ROLLBACK; BEGIN | COMMIT",
        $"BEGIN | {Insert} | SELECT 1 / 0 | COMMIT",
        $"{Insert}; SELECT 1 / 0",
        // The deferred constraint fails at the commit.
        $"{Insert}, (1)",
        $"BEGIN | {Insert}, (1) | COMMIT");

    public void Dispose()
    {
        client.Dispose();
        direct.Dispose();
        relay.Dispose();
    }

    [Theory]
    [MemberData(nameof(Commits))]
    public async Task Commit_succeeds_and_only_its_acknowledgement_is_lost(bool isExtended, string script)
    {
        Task<bool> loss = relay.LoseAcknowledgementAsync(limit.Task);
        string[] responses = Run(client, isExtended, script);
        Assert.DoesNotContain(Closed, responses[..^1]);
        Assert.Equal(Closed, responses[^1]);
        await AssertCommittedAsync(loss);

        using var next = new WireClient(address);
        next.Ask(Startup);
        Assert.Equal("DELETE 1", next.Ask(Query("DELETE FROM t")));
    }

    [Theory]
    [MemberData(nameof(OtherRequests))]
    public async Task Request_that_commits_no_write_is_answered(bool isExtended, string script)
    {
        Task<bool> loss = relay.LoseAcknowledgementAsync(limit.Task);
        Assert.Equal(Run(direct, isExtended, script), Run(client, isExtended, script));
        limit.SetResult();
        Assert.False(await loss);
        Assert.Equal("INSERT 0 1", client.Ask(Query(Insert)));
    }

    [Fact]
    public async Task Transaction_that_wrote_before_the_fault_loses_its_acknowledgement()
    {
        client.Ask(Query($"BEGIN; {Insert}"));
        Task<bool> loss = relay.LoseAcknowledgementAsync(limit.Task);
        Assert.Equal(Closed, client.Ask(Query("COMMIT")));
        await AssertCommittedAsync(loss);
    }

    [Fact]
    public async Task Pipeline_gets_the_responses_before_the_commit_and_none_after_it()
    {
        Task<bool> loss = relay.LoseAcknowledgementAsync(limit.Task);
        client.Send(Execute("SELECT 1"), Sync, Execute(Insert), Sync, Execute($"SELECT '{new string('x', 20_000_000)}'"), Sync);
        Assert.Equal(("SELECT 1", Closed), (client.Read(), client.Read()));
        await AssertCommittedAsync(loss);
    }

    [Fact]
    public async Task Flushed_result_arrives_before_the_Sync_that_commits()
    {
        Task<bool> loss = relay.LoseAcknowledgementAsync(limit.Task);
        client.Send(Execute(Insert), Message('H', ""));
        Assert.Equal("INSERT 0 1", client.Read(until: 'C'));
        Assert.Equal(Closed, client.Ask(Sync));
        await AssertCommittedAsync(loss);
    }

    [Fact]
    public async Task Large_rows_pass_in_both_directions()
    {
        Task<bool> loss = relay.LoseAcknowledgementAsync(limit.Task);
        Assert.Equal("SELECT 1", client.Ask(Query("SELECT repeat('x', 20000000)")));
        client.Send(Query("COPY t FROM STDIN"));
        client.Read(until: 'G');
        Assert.Equal(Closed, client.Ask(Message('d', $"1\t{new string('x', 20_000_000)}\n"), Message('c', "")));
        await AssertCommittedAsync(loss);
        Assert.Equal("SELECT 1", direct.Ask(Query("SELECT FROM t WHERE note = repeat('x', 20000000)")));
    }

    [Fact]
    public async Task Cancel_request_reaches_the_server_of_its_session_after_a_leader_change()
    {
        client.Send(Query("SELECT pg_sleep(600)"));
        await Wait.UntilAsync("the statement", () =>
            direct.Ask(Query("SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'")) == "SELECT 1");
        target = null;
        using var canceller = new WireClient(address);
        Assert.Equal(Closed, canceller.Ask(Packet([.. Number(80877102), .. client.CancelKey])));
        Assert.Equal("57014", client.Read());
    }

    [Fact]
    public void Client_continues_without_GSS_and_TLS()
    {
        using var other = new WireClient(address);
        foreach (int request in (int[])[80877104, 80877103])
        {
            other.Send(Packet(Number(request)));
            Assert.Equal('N', other.ReadByte());
        }
        Assert.Equal(("", "SELECT 1"), (other.Ask(Startup), other.Ask(Query("SELECT 1"))));
    }

    [Fact]
    public void Login_without_a_primary_and_another_protocol_are_refused()
    {
        target = null;
        using WireClient early = new(address), browser = new(address);
        Assert.Equal($"57P03, {Closed}", early.Ask(Startup));
        Assert.Equal(Closed, browser.Ask("GET "u8.ToArray()));
    }

    [Fact]
    public void Silent_session_hides_the_end_of_its_server()
    {
        Assert.True(relay.Silence(target!.Value));
        direct.Ask(Query($"SELECT pg_terminate_backend({BinaryPrimitives.ReadInt32BigEndian(client.CancelKey)})"));
        // TCP_USER_TIMEOUT, which expires only if the request is not even acknowledged.
        client.Socket.SetRawSocketOption(6, 18, BitConverter.GetBytes(500));
        client.Send(Query("SELECT 1"));
        Assert.True(client.Socket.Poll(TimeSpan.FromSeconds(Wait.Seconds), SelectMode.SelectRead));
        Assert.Equal(SocketError.TimedOut, Assert.Throws<SocketException>(() => client.Socket.Receive(new byte[1])).SocketErrorCode);
    }

    private static TheoryData<bool, string> InBothProtocols(params string[] scripts)
    {
        TheoryData<bool, string> cases = [];
        foreach (string script in scripts)
        {
            cases.Add(false, script);
            cases.Add(true, script);
        }
        return cases;
    }

    /// <summary>In a script, " | " separates round trips, and "; " separates the statements of one round trip.</summary>
    private static string[] Run(WireClient session, bool isExtended, string script) =>
    [
        .. script.Split(" | ").Select(request =>
            isExtended ? session.Ask([.. request.Split("; ").Select(Execute), Sync]) : session.Ask(Query(request))),
    ];

    private async Task AssertCommittedAsync(Task<bool> loss)
    {
        limit.SetResult();
        Assert.True(await loss);
        Assert.Equal("SELECT 1", direct.Ask(Query("SELECT FROM t")));
    }

    public sealed class Server : IAsyncLifetime
    {
        private readonly string data = Directory.CreateTempSubdirectory("relay").FullName;

        public int Port { get; } = Ports.Free();

        public async Task InitializeAsync()
        {
            await Shell.MustAsync($"{Product.PostgresBinaries}/initdb", "-D", data, "-U", "postgres", "-N", "--auth=trust");
            await File.AppendAllTextAsync($"{data}/postgresql.conf",
                $"port = {Port}\nunix_socket_directories = ''\nmax_prepared_transactions = 1\nfsync = off\n");
            await Shell.MustAsync($"{Product.PostgresBinaries}/pg_ctl", "-D", data, "-l", $"{data}/server.log", "-w", "start");
        }

        public async Task DisposeAsync()
        {
            await Shell.MustAsync($"{Product.PostgresBinaries}/pg_ctl", "-D", data, "-m", "immediate", "-w", "stop");
            Directory.Delete(data, recursive: true);
        }
    }
}
