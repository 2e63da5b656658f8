using System.Collections.Immutable;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>What PostgreSQL can go back to when it does not start.</summary>
public sealed class LastStartTests : IDisposable
{
    private static readonly ImmutableHashSet<string> Held = ImmutableHashSet.Create(StringComparer.OrdinalIgnoreCase, "shared_buffers", "hba_file",
        "max_connections", "port", "archive_mode");
    private readonly string root = Directory.CreateTempSubdirectory("start-").FullName;

    public void Dispose() => Directory.Delete(root, recursive: true);

    private PostgresSettings Settings => new()
    {
        Name = new("n"), Scope = "s", DataDir = Path.Combine(root, "data"), StateDirectory = root, BinDir = "", ConnectAddress = new("h", 5432),
        PgPass = Path.Combine(root, "pgpass"), Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" },
    };

    private LastStart Start => new(Settings);

    private static ImmutableSortedDictionary<string, string> Parameters(params (string Name, string Value)[] parameters) =>
        ServerParameters.Of(parameters.Select(p => KeyValuePair.Create(p.Name, p.Value)));

    [Fact]
    public void Without_a_start_there_is_nothing_to_go_back_to() => Assert.Empty(Start.Differences(Parameters(("shared_buffers", "9TB")), Held));

    [Fact]
    public void What_a_start_judges_goes_back_and_everything_else_stays()
    {
        Start.Keep(Parameters(("shared_buffers", "1 GB"), ("hba_file", "/a 'b'\n\\c"), ("port", "1"), ("max_connections", "50"), ("fsync", "off")));
        ImmutableSortedDictionary<string, string?> former = Start.Differences(
            Parameters(("Shared_Buffers", "9TB"), ("work_mem", "9MB"), ("port", "2"), ("max_connections", "50"), ("archive_mode", "on"),
                ("ssl_ciphers", "x"), ("cron.host", "y"), ("synchronous_standby_names", "z")), Held);
        Assert.Equal<KeyValuePair<string, string?>>([new("archive_mode", null), new("cron.host", null), new("hba_file", "/a 'b'\n\\c"),
            new("Shared_Buffers", "1 GB"), new("ssl_ciphers", null)], former);
    }

    /// <summary>A reload takes values with which no start succeeds.</summary>
    [Fact]
    public void Of_a_running_server_counts_only_what_it_has_from_its_start()
    {
        Start.Keep(Parameters(("shared_buffers", "1GB"), ("ssl_ciphers", "good")));
        Start.KeepRunning(Parameters(("shared_buffers", "2GB")));
        Assert.Equal<KeyValuePair<string, string?>>([new("shared_buffers", "2GB"), new("ssl_ciphers", "good")],
            Start.Differences(Parameters(("ssl_ciphers", "bad")), Held));
    }

    [Fact]
    public void What_was_not_set_then_goes_back_to_its_default()
    {
        Start.Keep([]);
        Assert.Equal<KeyValuePair<string, string?>>([new("hba_file", null)], Start.Differences(Parameters(("hba_file", "/a"), ("work_mem", "9MB")), Held));
    }

    [Fact]
    public void What_it_did_not_start_with_is_named_with_its_value()
    {
        FormerStart former = new([new("archive_mode", null), new("hba_file", "/a"), new("port", "1", "/x/y.conf"), new("z.conf", "text", "/x/z.conf")],
            "FATAL:  no");
        Assert.Equal("PostgreSQL did not start with the default of archive_mode, hba_file = '/a', port = '1' in y.conf, z.conf, and runs with "
            + "the previous settings instead: FATAL:  no", former.ToString());
    }

    [Theory]
    [InlineData("could not load root certificate file \"/a/b\": No such file", "ssl_ca_file")]
    [InlineData("could not set the cipher list (no valid ciphers available)", "ssl_ciphers")]
    [InlineData("could not load /d/pg_hba.conf", "pg_hba.conf")]
    [InlineData("could not map anonymous shared memory: Cannot allocate memory", "shared_buffers")]
    public void Blamed_is_what_PostgreSQL_speaks_of_and_else_what_it_holds_from_its_start(string failure, string name) =>
        Assert.Equal(name, FormerStart.Of([new("ssl_ca_file", "/a/b"), new("ssl_ciphers", "x"), new("shared_buffers", "9TB"),
            new("pg_hba.conf", "", "/d/pg_hba.conf")], Held, failure).Names);

    [Fact]
    public void What_people_corrected_in_their_files_is_blamed_no_more()
    {
        string own = Path.Combine(root, "own.conf"), rules = Path.Combine(root, "pg_hba.conf");
        File.WriteAllText(own, "shared_buffers = 9TB\n");
        File.WriteAllText(rules, "wrong");
        FormerStart former = new([new("shared_buffers", "9TB", own), new("pg_hba.conf", "wrong", rules)], "");
        Assert.Same(former, former.WithoutCorrected());
        File.WriteAllText(own, "shared_buffers = 1GB\n");
        Assert.Equal("pg_hba.conf", former.WithoutCorrected()!.Names);
        File.WriteAllText(rules, "right");
        Assert.Null(former.WithoutCorrected());
    }

    [Fact]
    public void A_file_has_another_text_for_one_start_and_is_then_as_people_left_it()
    {
        string file = Path.Combine(root, "pg_hba.conf"), link = Path.Combine(root, "link");
        byte[] own = [0xe9, 10];
        File.WriteAllBytes(file, own);
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead);
        File.CreateSymbolicLink(link, file);
        Assert.True(new StandIn(Settings, "x").Take(link, "former\n"));
        Assert.Equal("former\n", File.ReadAllText(file));
        // By another agent, after the first one was killed.
        Assert.True(new StandIn(Settings, "x").GiveBack());
        Assert.Equal(own, File.ReadAllBytes(link));
        Assert.Equal(file, File.ResolveLinkTarget(link, true)!.FullName);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead, File.GetUnixFileMode(file));
        Assert.False(new StandIn(Settings, "x").GiveBack());

        Assert.True(new StandIn(Settings, "x").Take(file, "former\n"));
        File.WriteAllText(file, "written meanwhile");
        Assert.False(new StandIn(Settings, "x").GiveBack());
        Assert.Equal("written meanwhile", File.ReadAllText(file));
    }

    [Fact]
    public void The_same_once_more_is_no_way_back()
    {
        ImmutableSortedDictionary<string, string> parameters = Parameters(("shared_buffers", "1GB"));
        Start.Keep(parameters);
        Assert.Empty(Start.Differences(parameters, Held));
    }
}
