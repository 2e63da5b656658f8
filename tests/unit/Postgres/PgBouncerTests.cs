using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Postgres;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>What is made of the end of psql, of a PgBouncer that is not there, and of what a load balancer does.</summary>
public sealed class PgBouncerTests : IDisposable
{
    private static readonly TimeSpan Long = TimeSpan.FromSeconds(60);
    private readonly string directory = Directory.CreateTempSubdirectory("pgbouncer").FullName;
    private readonly TcpListener listener = new(IPAddress.Loopback, 0);

    public PgBouncerTests() => listener.Start();

    public void Dispose()
    {
        listener.Dispose();
        Directory.Delete(directory, true);
    }

    private PostgresAddress Address => new("127.0.0.1", ((IPEndPoint)listener.LocalEndpoint).Port);

    [Fact]
    public void Sessions_pair_each_server_with_its_client_whatever_the_application_is_called()
    {
        string sockets = """
            type|user|database|state|addr|port|ptr|link|remote_pid|application_name
            C|app|shop|active|10.0.5.7|40001|0xc1|0xa1|0|two
            lines|and a tab
            C|app|shop|active|10.0.5.8|40002|0xc2||0|idle
            S|app|shop|active|127.0.0.1|5000|0xa1|0xc1|4711|
            S|app|shop|idle|127.0.0.1|5000|0xa2||4712|
            """.Replace('|', '\t');
        Assert.Equal(new(4711, new("10.0.5.7", 40001), "app", "shop"), Assert.Single(PooledSession.Parse(sockets)));
    }

    /// <summary>A PgBouncer whose psql is a script.</summary>
    private PgBouncer With(string script, PostgresAddress? address = null)
    {
        string psql = Path.Combine(directory, "psql");
        TestPrograms.Write(psql, $"#!/bin/sh\n{script}\n");
        return new(address ?? Address, new() { Username = "patroni", Password = "secret" }, psql);
    }

    [Fact]
    public async Task Its_databases_are_read_by_the_names_of_their_columns()
    {
        (PgBouncerAnswer answer, var databases) = await With("""
            printf 'name\thost\tport\tdatabase\tforce_user\tpaused\n'
            printf 'app\t10.0.0.10\t5000\tapp\t\t0\nlocal\t\t5432\tlocal\t\t0\npgbouncer\t\t6432\tpgbouncer\tpgbouncer\t0\n'
            """).ReadDatabasesAsync(default);
        Assert.Equal(PgBouncerOutcome.Done, answer.Outcome);
        Assert.Equal(new PooledDatabase[] { new("app", "10.0.0.10", 5000), new("local", "", 5432) }, databases);
        Assert.Empty(PgBouncer.ParseDatabases("something else"));
    }

    [Theory]
    [InlineData("exit 2", PgBouncerOutcome.LockedOut)]
    [InlineData("exit 1", PgBouncerOutcome.Refused)]
    [InlineData("sleep 1000", PgBouncerOutcome.Unfinished)]
    // The password is known, and no other user of the machine sees it.
    [InlineData(""""[ "$PGPASSWORD" = secret ] && case "$*" in *secret*) exit 1 ;; *'PAUSE "a ""b"""'*) exit 0 ;; esac; exit 1"""", PgBouncerOutcome.Done)]
    public async Task An_order_ends_as_psql_does(string script, PgBouncerOutcome outcome) =>
        Assert.Equal(
            outcome, (await With(script)
                .PauseAsync(["a \"b\""], script.StartsWith("sleep", StringComparison.Ordinal) ? TimeSpan.FromMilliseconds(100) : Long, default)).Outcome);

    /// <summary>
    /// Another node may have held them back, with another list of databases. What leads elsewhere is another cluster's, which may be switching over itself.
    /// </summary>
    [Theory]
    [InlineData("app", "-c RESUME \"billing\"")]
    [InlineData("", "-c RESUME \"billing\" -c RESUME \"other\"")]
    public async Task Clients_go_on_whoever_held_them_back_and_those_of_another_cluster_wait(string named, string last)
    {
        string said = Path.Combine(directory, "said");
        PgBouncerAnswer answer = await With($"""
            echo "$*" >> {said}
            case "$*" in *SHOW*)
              printf 'RESUME\nname\thost\tport\tpaused\napp\t10.0.0.10\t5000\t0\n'
              printf 'billing\t10.0.0.10\t5000\t1\nother\t10.0.0.10\t6000\t1\n' ;;
            esac
            """).ResumeAsync(named.Length == 0 ? [] : [named], default);
        Assert.Equal(PgBouncerOutcome.Done, answer.Outcome);
        string[] calls = File.ReadAllLines(said);
        string first = named.Length == 0 ? "-c RESUME -c SHOW DATABASES" : "-c RESUME -c RESUME \"app\" -c SHOW DATABASES";
        Assert.EndsWith($" {first}", calls[0], StringComparison.Ordinal);
        Assert.EndsWith($" {last}", calls[1], StringComparison.Ordinal);
        Assert.Equal(2, calls.Length);
    }

    [Fact]
    public async Task Clients_that_were_not_held_back_go_on_as_well_as_others()
    {
        Assert.Equal(PgBouncerOutcome.Done, (await With("exit 1").ResumeAsync([], default)).Outcome);
        Assert.Equal(PgBouncerOutcome.LockedOut, (await With("exit 2").ResumeAsync([], default)).Outcome);
        // A port that was closed could be reused by another test, or still be open in a process that is being forked.
        using var closed = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        PgBouncer gone = With("exit 0", new("127.0.0.1", ((IPEndPoint)closed.LocalEndPoint!).Port));
        Assert.Equal(PgBouncerOutcome.Absent, (await gone.ResumeAsync([], default)).Outcome);
    }

    [Fact]
    public async Task Answers_that_arrive_after_later_attempts_end_the_wait_for_a_route()
    {
        Task leading = RouteWatch.LeadAsync(Address.ToString(), static () => true, TimeSpan.MaxValue, default);
        List<Socket> servers = [];
        while (servers.Count < 4) servers.Add(await listener.AcceptSocketAsync());
        Assert.False(leading.IsCompleted);
        foreach (Socket server in servers.Take(3)) await server.SendAsync("N"u8.ToArray());
        await leading.WaitAsync(Long);
        servers.ForEach(static server => server.Dispose());
    }

    [Fact]
    public async Task A_route_leads_to_a_server_to_nobody_or_cannot_be_seen()
    {
        PostgresAddress address = Address;
        Task<RouteAnswer> asked = Route.AskAsync(address, Long, default);
        using (Socket server = await listener.AcceptSocketAsync())
        {
            byte[] request = new byte[8];
            Assert.Equal(8, await server.ReceiveAsync(request));
            await server.SendAsync("N"u8.ToArray());
            Assert.Equal(RouteAnswer.Answers, await asked);
        }
        asked = Route.AskAsync(address, Long, default);
        (await listener.AcceptSocketAsync()).Dispose();
        Assert.Equal(RouteAnswer.Closes, await asked);
        asked = Route.AskAsync(address, Long, default);
        using (Socket webServer = await listener.AcceptSocketAsync())
        {
            await webServer.SendAsync("HTTP/1.1 400 Bad request\r\n"u8.ToArray());
            Assert.Equal(RouteAnswer.Closes, await asked);
        }
        listener.Stop();
        Assert.Equal(RouteAnswer.Unreachable, await Route.AskAsync(address, Long, default));
    }
}
