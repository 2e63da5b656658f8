using Patroni.Raft.Postgres.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>The line for Debian's pg_wrapper. tests/package/life.sh runs pg_dump through a major upgrade.</summary>
public sealed class PgWrapperTests : IDisposable
{
    private readonly string home = Directory.CreateTempSubdirectory("wrapper").FullName;

    private PgWrapper Wrapper => new("main/a", home, 5544, home)
    {
        SharedFile = Path.Combine(home, "user_clusters"),
        Registry = Path.Combine(home, "registry"),
    };

    private string[] Entries => File.Exists(Wrapper.UserFile)
        ? [.. File.ReadLines(Wrapper.UserFile).Select(static line => line.Split('#')[0].Trim()).Where(static line => line.Length > 0)]
        : [];

    public void Dispose() => Directory.Delete(home, recursive: true);

    [Fact]
    public async Task Real_wrapper_follows_the_line()
    {
        int major = Directory.GetDirectories("/usr/lib/postgresql").Max(static path => int.Parse(Path.GetFileName(path)));
        Assert.Contains($"not to {home}:5544", await Wrapper.WhyMissedAsync(major, default));
        Wrapper.PointAt(major);
        Assert.Null(await Wrapper.WhyMissedAsync(major, default));
        Assert.Contains($"pg_dump has version {major}", await Wrapper.WhyMissedAsync(major + 1, default));
        File.WriteAllText(Wrapper.UserFile, $"{major} elsewhere:5544 *\n");
        Assert.Contains("connect to elsewhere:5544", await Wrapper.WhyMissedAsync(major, default));
    }

    [Fact]
    public void Own_line_follows_an_upgrade_and_comments_stay()
    {
        File.WriteAllText(Wrapper.UserFile, "# a note\r\n");
        Wrapper.PointAt(15);
        Wrapper.PointAt(17);
        Assert.Equal([$"17 {home}:5544 *"], Entries);
        Assert.StartsWith("# a note\r\n", File.ReadAllText(Wrapper.UserFile));
    }

    [Fact]
    public void Entries_of_the_operator_stay_in_effect()
    {
        File.WriteAllText(Wrapper.SharedFile, "# USER GROUP VERSION CLUSTER DATABASE\n* * 15 other *\n");
        Wrapper.PointAt(17);
        Assert.Empty(Entries);

        File.Delete(Wrapper.SharedFile);
        File.WriteAllText(Wrapper.UserFile, "15 other *");
        Wrapper.PointAt(17);
        Assert.Equal("15 other *", File.ReadAllText(Wrapper.UserFile));

        File.Delete(Wrapper.UserFile);
        Wrapper.PointAt(17);
        File.AppendAllText(Wrapper.UserFile, "15 later *\n");
        Wrapper.PointAt(17);
        Assert.Equal(["15 later *"], Entries);
    }

    [Fact]
    public void Unreadable_file_is_not_replaced()
    {
        File.WriteAllText(Wrapper.UserFile, "15 other *\n");
        File.SetUnixFileMode(Wrapper.UserFile, UnixFileMode.None);
        Wrapper.PointAt(17);
        File.SetUnixFileMode(Wrapper.UserFile, UnixFileMode.UserRead);
        Assert.Equal(["15 other *"], Entries);
    }

    [Fact]
    public void Unregistered_server_on_the_default_port_keeps_its_clients()
    {
        File.WriteAllText(Path.Combine(home, ".s.PGSQL.5432.lock"), "");
        Wrapper.PointAt(17);
        Assert.Empty(Entries);
    }

    [Fact]
    public void Of_two_agents_the_one_on_the_default_port_has_the_line()
    {
        Wrapper.PointAt(15);
        (Wrapper with { Owner = "main/b", Port = 5545 }).PointAt(15);
        Assert.Equal([$"15 {home}:5544 *"], Entries);
        (Wrapper with { Owner = "other/a", Port = 5432 }).PointAt(16);
        Wrapper.PointAt(15);
        Assert.Equal([$"16 {home}:5432 *"], Entries);
    }

    [Fact]
    public void Registered_cluster_keeps_its_clients_unless_it_is_empty()
    {
        string data = Path.Combine(home, "data"), database = Path.Combine(data, "base/16384");
        Directory.CreateDirectory(database);
        File.WriteAllText(Path.Combine(data, "PG_VERSION"), "17\n");
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(Path.Combine(Wrapper.Registry, "17/main")).FullName, "postgresql.conf"),
            $"data_directory = '{data}'\nport = 5433\n");
        Wrapper.PointAt(17);
        Assert.Empty(Entries);

        Directory.Delete(database);
        Wrapper.PointAt(17);
        Assert.Single(Entries);
    }
}
