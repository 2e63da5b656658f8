using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Where a server is found that was started before its port, addresses and sockets were changed to port 5433, * and /new.</summary>
public sealed class ListeningPlaceTests
{
    private static readonly PostgresSettings Configured = new()
    {
        Name = new("node1"), Scope = "s", DataDir = "/data", StateDirectory = "/state", ConnectAddress = new("h", 5433), PgPass = "/pgpass",
        Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" },
        ListenAddresses = ["*"], Port = 5433, UnixSocketDirectories = ["/new"],
    };

    private static string Find(string pidFile, string options, bool usesSocket)
    {
        PostgresSettings settings = Configured with { UseUnixSocket = usesSocket };
        string commandLine = $"/bin/postgres \"-D\" \"/data\" {options}\n";
        return ConfiguredAddress.Of(ListeningPlace.Of(settings, PostmasterPidFile.Parse(pidFile)!, commandLine)).ToString();
    }

    [Theory]
    [InlineData("5432\n/old\n10.0.0.1", "\"--listen_addresses=10.0.0.1\"", false, "10.0.0.1:5432")]
    [InlineData("5432\n/old\n10.0.0.1", "\"--listen_addresses=10.0.0.1,localhost\" \"--port=5432\"", false, "127.0.0.1:5432")]
    [InlineData("5432\n/old\n10.0.0.1", "\"--listen_addresses=10.0.0.1\"", true, "/old:5432")]
    // Somebody else started it, as by pg_ctl.
    [InlineData("5432\n/old\n*", "", false, "127.0.0.1:5432")]
    [InlineData("5432\n\n*", "", true, "/new:5432")]
    // It is there for its maker alone.
    [InlineData("5432\n/private\n", "\"--listen_addresses=\"", true, "/new:5433")]
    public void A_running_server_is_found_where_it_was_started(string place, string options, bool usesSocket, string address) =>
        Assert.Equal(address, Find($"4711\n/data\n1700000000\n{place}\n  123 4\nready   \n", options, usesSocket));

    /// <summary>The command line may still be that of the server before it.</summary>
    [Fact]
    public void One_that_has_just_begun_to_start_is_looked_for_where_it_is_configured() =>
        Assert.Equal("127.0.0.1:5433", Find("4711\n/data\n1700000000\n5432\n\n", "\"--listen_addresses=10.0.0.1\"", false));
}
