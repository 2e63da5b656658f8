using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Why PostgreSQL ended, in one sentence.</summary>
public sealed class StartProgressTests
{
    [Fact]
    public void The_last_FATAL_is_told_and_not_the_log()
    {
        const string log = """
            2026-12-24 02:00:00 UTC [12] LOG:  starting point-in-time recovery to 2031-01-01 00:00:00+00
            2026-12-24 02:00:00 UTC [12] LOG:  redo done at 0/2000100
            2026-12-24 02:00:00 UTC [12] FATAL:  recovery ended before configured recovery target was reached
            2026-12-24 02:00:00 UTC [10] LOG:  startup process (PID 12) exited with exit code 1
            2026-12-24 02:00:00 UTC [10] LOG:  database system is shut down
            """;
        Assert.Equal("2026-12-24 02:00:00 UTC [12] FATAL:  recovery ended before configured recovery target was reached",
            new StartProgress.Exited(new(1, null), log).Why);
    }

    [Theory]
    [InlineData("LOG:  x\n", "LOG:  x")]
    [InlineData("", "the PostgreSQL log has no new entries (killed by signal 9)")]
    [InlineData("LOG:  syntax error in file \"/c\" line 3\nFATAL:  configuration file \"/c\" contains errors\n",
        "FATAL:  configuration file \"/c\" contains errors (LOG:  syntax error in file \"/c\" line 3)")]
    public void Without_one_the_last_line_has_to_do_and_of_a_file_the_mistake_is_told(string log, string why) =>
        Assert.Equal(why, new StartProgress.Exited(new(null, 9), log).Why);

    /// <summary>Told in another language, too: one that was killed leaves its postmaster.pid.</summary>
    [Theory]
    [InlineData("FATAL:  could not map anonymous shared memory", false, true)]
    [InlineData("ВАЖНО:  не удалось получить анонимную разделяемую память", true, true)]
    [InlineData("СООБЩЕНИЕ:  запускается PostgreSQL", false, false)]
    [InlineData("LOG:  received fast shutdown request", true, false)]
    public void A_server_gave_up_that_was_neither_killed_nor_stopped(string log, bool hasTidiedUp, bool gaveUp) =>
        Assert.Equal(gaveUp, new StartProgress.Exited(default, log) { HasTidiedUp = hasTidiedUp }.GaveUp);

    [Fact]
    public void An_empty_directory_is_called_empty()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("patroni-raft-empty-");
        Assert.Null(DataDirectory.ReadMajorVersion(directory.FullName, out string problem));
        Assert.Equal($"{directory.FullName} is empty", problem);
        directory.Delete();
    }
}
