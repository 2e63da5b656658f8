using System.Text;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary><c>data_directory</c> in the operator's files.</summary>
public sealed class DataDirectorySettingTests : IDisposable
{
    private readonly string root = Directory.CreateTempSubdirectory("setting").FullName;

    public DataDirectorySettingTests()
    {
        foreach (string directory in (string[])["data/conf.d", "copy", "etc"]) Directory.CreateDirectory(In(directory));
        File.CreateSymbolicLink(In("link"), In("data"));
    }

    private PostgresSettings Settings => new()
    {
        Name = new("a"), Scope = "s", DataDir = In("data"), StateDirectory = In("state"), ConnectAddress = new("h", 5432),
        PgPass = In("pgpass"), Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" },
    };

    public void Dispose() => Directory.Delete(root, recursive: true);

    [Theory]
    [InlineData("data_directory = 'ROOT/data'", false)]
    [InlineData("data_directory = 'ROOT/link/'  # moved", false)]
    [InlineData("data_directory = '.'", false)]
    [InlineData("#data_directory = 'ROOT/copy'", false)]
    [InlineData("data_directory = 'ROOT/copy'\ndata_directory = 'ROOT/data'", false)]
    [InlineData("data_directory = 'ROOT/data'\r\n  DATA_DIRECTORY 'ROOT/copy'\r\n", true)]
    [InlineData("\uFEFFdata_directory='../copy'", true)]
    [InlineData("data_directory = ROOT/copy", true)]
    [InlineData("data_directory = 'ROOT/missing'", true)]
    public void Only_another_directory_is_refused(string text, bool isRefused)
    {
        File.WriteAllText(In("data/postgresql.base.conf"), text.Replace("ROOT", root, StringComparison.Ordinal));
        Assert.Equal(isRefused, DataDirectorySetting.WhyRefused(Settings) is not null);
    }

    [Fact]
    public void A_copied_line_is_disabled_and_every_other_byte_stays()
    {
        File.WriteAllText(In("data/postgresql.base.conf"), "include_dir 'conf.d'\n");
        string line = $"data_directory = '{In("copy")}'\r\n";
        File.WriteAllText(In("data/conf.d/disk.conf"), $"# M\u00fcller\r\n{line}", Encoding.Latin1);
        Assert.Contains("disk.conf", DataDirectorySetting.WhyRefused(Settings), StringComparison.Ordinal);

        DataDirectorySetting.DisableCopied(Settings);
        Assert.Equal($"# M\u00fcller\r\n# {line}", File.ReadAllText(In("data/conf.d/disk.conf"), Encoding.Latin1));
        Assert.Null(DataDirectorySetting.WhyRefused(Settings));
    }

    [Fact]
    public void A_file_outside_the_data_directory_was_not_copied_and_stays()
    {
        File.WriteAllText(In("etc/postgresql.base.conf"), $"data_directory = '{In("copy")}'\n");
        File.WriteAllText(In("data/postgresql.base.conf"), $"include '{In("etc/postgresql.base.conf")}'\n");
        DataDirectorySetting.DisableCopied(Settings);
        Assert.NotNull(DataDirectorySetting.WhyRefused(Settings));
        Assert.NotNull(DataDirectorySetting.WhyRefused(Settings with { ConfigDir = In("etc") }));
    }

    private string In(string path) => Path.Combine(root, path);
}
