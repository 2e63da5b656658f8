using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Which files are moved out of a data directory before a repair.</summary>
public sealed class ServerLogsTests : IDisposable
{
    private readonly string root = Directory.CreateTempSubdirectory().FullName;

    private PostgresSettings Settings => new()
    {
        Name = new("a"),
        Scope = "main",
        DataDir = Path.Combine(root, "data"),
        StateDirectory = Path.Combine(root, "state"),
        ConnectAddress = new("127.0.0.1", 5432),
        PgPass = Path.Combine(root, "pgpass"),
        Superuser = new() { Username = "postgres" },
        Replication = new() { Username = "replicator" },
    };

    [Theory]
    [InlineData("log/today.log", true)]
    [InlineData("pg_log/today.log", true)]
    [InlineData("my logs/server/today.log", true)]
    [InlineData("today.log", false)]
    [InlineData("pg_wal/today.log", false)]
    [InlineData("global/today.log", false)]
    [InlineData("../outside/today.log", false)]
    public void Only_a_directory_of_logs_inside_the_data_directory_is_moved(string file, bool isMoved)
    {
        Write("PG_VERSION", "17");
        Write("current_logfiles", $"stderr {file}\n");
        string path = Write(file, "the incident");

        ServerLogs.Save(Settings, NullLogger.Instance);

        Assert.Equal(isMoved, !File.Exists(path));
        if (isMoved) Assert.Equal("the incident", File.ReadAllText(Path.Combine(Assert.Single(Copies()), file)));
    }

    [Fact]
    public void Copy_that_was_never_started_does_not_push_out_saved_logs()
    {
        Write("PG_VERSION", "17");
        Write("log/today.log", "the source's log");
        Write("backup_label", "");
        for (int day = 1; day <= 5; day++) Directory.CreateDirectory(Path.Combine(ServerLogs.RootOf(Settings), $"2000010{day}"));

        ServerLogs.Save(Settings, NullLogger.Instance);
        Assert.EndsWith("20000101", Copies()[0]);

        File.Delete(Path.Combine(Settings.DataDir, "backup_label"));
        ServerLogs.Save(Settings, NullLogger.Instance);
        Assert.Equal(5, Copies().Length);
        Assert.EndsWith("20000102", Copies()[0]);
    }

    public void Dispose() => Directory.Delete(root, recursive: true);

    private string[] Copies() => [.. Directory.GetDirectories(ServerLogs.RootOf(Settings)).Order(StringComparer.Ordinal)];

    private string Write(string file, string text)
    {
        string path = Path.GetFullPath(Path.Combine(Settings.DataDir, file));
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        return path;
    }
}
