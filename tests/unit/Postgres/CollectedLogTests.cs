using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Why a server ended, from files that its logging collector wrote.</summary>
public sealed class CollectedLogTests : IDisposable
{
    private const string Plain = "2026-12-17 14:19:10 UTC [3] FATAL:  recovery target timeline 7 does not exist";
    private const string Refused = "2026-12-17 14:19:10 UTC [4] FATAL:  the database system is starting up";
    private const string Csv = """
        2026-12-17 14:19:10.596 UTC,,,14772,,6a4.39b4,3,,2026-12-17 14:19:10 UTC,,0,FATAL,XX000,"target ""7""
        does not exist",,"Look again.",,,,,,,"","startup",,0
        2026-12-17 14:19:10.597 UTC,"postgres","postgres",14773,"[local]",6a4.39b5,1,"",2026-12-17 14:19:10 UTC,,0,FATAL,57P03,"the database system is starting up",,,,,,,,,"","client backend",,0

        """;
    private const string Json = """
        {"timestamp":"2026-12-17 14:19:10.596 UTC","pid":14772,"error_severity":"FATAL","state_code":"XX000","message":"target 7 does not exist","detail":"None.","backend_type":"startup"}
        {"timestamp":"2026-12-17 14:19:10.597 UTC","pid":14773,"error_severity":"FATAL","state_code":"57P03","message":"the database system is starting up"}
        {"timestamp":"2026-12-17 14:19:10.598 UTC","pid":14770,"error_severity":"LOG","message":"database system is shut down"}

        """;

    private readonly string root = Directory.CreateTempSubdirectory("log-").FullName;

    public void Dispose() => Directory.Delete(root, recursive: true);

    [Theory]
    [InlineData("stderr", Plain + "\n" + Refused + "\n", Plain)]
    [InlineData("csvlog", Csv, "FATAL:  target \"7\" does not exist (Look again.)")]
    [InlineData("jsonlog", Json, "FATAL:  target 7 does not exist (None.)")]
    [InlineData("jsonlog", "not json\n", null)]
    [InlineData("csvlog", "", null)]
    public void The_last_reason_is_found_in_every_format_and_refused_clients_are_none(string format, string text, string? expected) =>
        Assert.Equal(expected, CollectedLog.LastFatal(text, format));

    [Fact]
    public void What_was_written_before_the_launch_does_not_count_wherever_the_files_are()
    {
        string data = Directory.CreateDirectory(Path.Combine(root, "data")).FullName, logs = Directory.CreateDirectory(Path.Combine(root, "logs")).FullName;
        string old = Path.Combine(logs, "mon.log"), next = Path.Combine(logs, "tue.log");
        File.WriteAllText(old, Plain + "\n");
        File.WriteAllText(next, Plain + "\n");
        File.WriteAllText(Path.Combine(data, "current_logfiles"), $"stderr {old}\n");
        CollectedLog log = new(data, isLaunch: true);
        File.WriteAllText(Path.Combine(data, "current_logfiles"), $"stderr {next}\n");
        Assert.Null(log.LastFatal());
        File.AppendAllText(next, "x PANIC:  could not write\n");
        Assert.Equal("x PANIC:  could not write", log.LastFatal());
        Assert.Equal(Plain, new CollectedLog(data, isLaunch: false).Tail().Split('\n')[0]);
    }

    [Theory]
    [InlineData("FATAL:  could not receive data from WAL stream: ERROR:  requested WAL segment 000000010000000000000003 has already been removed\n",
        "000000010000000000000003", "")]
    [InlineData("ERROR:  requested WAL segment 000000010000000000000003 has already been removed\nLOG:  restored log file \"000000010000000000000003\" from "
        + "archive\n", "", "")]
    [InlineData("FATAL:  could not start WAL streaming: ERROR:  replication slot \"second\" does not exist\n", "", "replication slot second does not exist")]
    [InlineData("{\"message\":\"could not start WAL streaming: ERROR:  replication slot \\\"second\\\" is active for PID 7\"}\n", "",
        "replication slot second is active")]
    [InlineData("FATAL:  could not start WAL streaming: ERROR:  can no longer access replication slot \"second\"\n\tDETAIL:  This replication slot has been "
        + "invalidated due to \"idle_timeout\".\n", "", "replication slot second has been invalidated")]
    [InlineData("FATAL:  replication slot \"second\" does not exist\nFATAL:  could not connect to the primary server: refused\n", "", "")]
    [InlineData("", "", "")]
    public void The_newest_attempt_to_stream_says_why_it_failed(string text, string segment, string slot) =>
    Assert.Equal((segment, slot), ReplicationLog.Read(text));

    [Theory]
    [InlineData("\"h\", port 5432 failed: FATAL:  no pg_hba.conf entry for replication connection from host \"h2\", user \"repl\", no encryption\n",
        "FATAL: no pg_hba.conf entry for replication connection from host \"h2\", user \"repl\", no encryption")]
    [InlineData("\"\"h\"\" failed: FATAL:  password authentication failed for user \"\"repl\"\"\",,,,\n",
        "FATAL: password authentication failed for user \"repl\"")]
    [InlineData("\\\"h\\\" failed: SSL error: certificate verify failed\",\"pid\":7}\n", "SSL error: certificate verify failed")]
    [InlineData("could not translate host name \"h\" to address: No such name\n", "could not translate host name \"h\" to address: No such name")]
    [InlineData("\"h\" failed: FATAL:  the database system is starting up\n", "")]
    [InlineData("\"h\" failed: Connection refused\nFATAL:  sorry\n", "")]
    [InlineData("\"h\" failed: FATAL:  sorry\nLOG:  restored log file \"000000010000000000000003\" from archive\n", "")]
    [InlineData("\"h\" failed: FATAL:  sorry\nLOG:  started streaming WAL from primary at 0/3000000 on timeline 1\n", "")]
    public void Who_is_turned_away_by_its_upstream_says_why(string text, string reason) =>
        Assert.Equal(reason, ReplicationLog.Refusal($"FATAL:  could not connect to the primary server: {text}"));
}
