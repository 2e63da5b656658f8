using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>What the installed server says, and what is made of it.</summary>
public sealed class ParameterTrialTests : IDisposable
{
    private static readonly string[] Known = ["work_mem", "wal_level", "max_wal_size"];
    private readonly string root = Directory.CreateTempSubdirectory("trial-").FullName;

    public void Dispose() => Directory.Delete(root, recursive: true);

    private PostgresSettings Settings(params (string Name, string Value)[] parameters) => new()
    {
        Name = new("n"), Scope = "s", DataDir = Path.Combine(root, "data"), StateDirectory = Path.Combine(root, "state"),
        BinDir = Environment.GetEnvironmentVariable("PG_BIN_DIR") is { Length: > 0 } given ? given : "/usr/lib/postgresql/15/bin",
        ConnectAddress = new("h", 5432), PgPass = Path.Combine(root, "pgpass"), Superuser = new() { Username = "postgres" },
        Replication = new() { Username = "repl" },
        Parameters = ServerParameters.Of(parameters.Select(p => new KeyValuePair<string, string>(p.Name, p.Value))),
    };

    private async Task<ParameterVerdict> TryAsync(params (string Name, string Value)[] parameters)
    {
        PostgresSettings settings = Settings(parameters);
        ParameterVerdict verdict = await ParameterTrial.RunAsync(settings, settings.Parameters);
        Assert.Null(verdict.NotTried);
        return verdict;
    }

    [Theory]
    [InlineData("LOG:  unrecognized configuration parameter \"work_men\" in file \"/x\" line 1",
        "work_men: PostgreSQL 15 has no parameter of this name; did you mean 'work_mem'?")]
    [InlineData("LOG:  unrecognized configuration parameter \"summarize_wal\" in file \"/x\" line 1",
        "summarize_wal: PostgreSQL 15 has no parameter of this name; it was added in PostgreSQL 17")]
    [InlineData("LOG:  unrecognized configuration parameter \"output_plugin_libraries\" in file \"/x\" line 1",
        "output_plugin_libraries: PostgreSQL 15 has no parameter of this name; it requires a newer minor release of PostgreSQL 15")]
    [InlineData("LOG:  unrecognized configuration parameter \"file_extend_method\" in file \"/x\" line 1",
        "file_extend_method: PostgreSQL 15 has no parameter of this name; it was added in PostgreSQL 16")]
    [InlineData("LOG:  unrecognized configuration parameter \"stats_temp_directory\" in file \"/x\" line 1",
        "stats_temp_directory: PostgreSQL 15 has no parameter of this name; it was removed in PostgreSQL 15")]
    [InlineData("LOG:  unrecognized configuration parameter \"wal_keep_segmets\" in file \"/x\" line 1",
        "wal_keep_segmets: PostgreSQL 15 has no parameter of this name; did you mean 'wal_keep_segments'?")]
    [InlineData("LOG:  unrecognized configuration parameter \"triger_file\" in file \"/x\" line 1",
        "triger_file: PostgreSQL 15 has no parameter of this name; did you mean 'trigger_file'?")]
    [InlineData("LOG:  unrecognized configuration parameter \"sumarize_wal\" in file \"/x\" line 1",
        "sumarize_wal: PostgreSQL 15 has no parameter of this name; did you mean 'summarize_wal'? But it was added in PostgreSQL 17")]
    [InlineData("LOG:  unrecognized configuration parameter \"max_wal\" in file \"/x\" line 1",
        "max_wal: PostgreSQL 15 has no parameter of this name; did you mean 'max_wal_size'?")]
    [InlineData("LOG:  1 kB is outside the valid range for parameter \"work_mem\" (64 .. 2147483647)",
        "work_mem: 1 kB is outside the valid range of 64 kB to 2147483647 kB")]
    [InlineData("LOG:  1 kB is outside the valid range for parameter \"work_mem\" (64 kB .. 2147483647 kB)",
        "work_mem: 1 kB is outside the valid range of 64 kB to 2147483647 kB")]
    [InlineData("LOG:  -1 is outside the valid range for parameter \"geqo_effort\" (1 .. 10)", "geqo_effort: -1 is outside the valid range of 1 to 10")]
    [InlineData("LOG:  invalid value for parameter \"bytea_output\": \"foo\"\nHINT:  Available values: escape, hex.",
        "bytea_output: \"foo\" is not a valid value in PostgreSQL 15 (Available values: escape, hex)")]
    [InlineData("LOG:  parameter \"enable_seqscan\" requires a Boolean value", "enable_seqscan: it requires a Boolean value")]
    public void A_complaint_becomes_a_refusal_that_names_parameter_numbers_and_nearest_name(string output, string expected) =>
        Assert.Equal(expected, Assert.Single(ServerComplaints.Read(output + "\nFATAL:  configuration file \"/x\" contains errors\n", 15, Known)).ToString());

    [Theory]
    [InlineData(15, "basic_archive", false)]
    [InlineData(16, "basic_archive", true)]
    [InlineData(16, "", false)]
    public void Of_two_ways_to_archive_one_is_left_where_both_would_archive_nothing(int version, string library, bool isLeftOut)
    {
        var parameters = ServerParameters.Of([new("archive_library", library), new("archive_command", "cp %p /archive/%f")]);
        Assert.Equal(isLeftOut ? "archive_command" : null, ParameterTrial.SecondArchiver(parameters, version)?.Name);
    }

    [Fact]
    public async Task The_server_refuses_names_and_values_in_one_go_and_takes_the_rest()
    {
        ParameterVerdict verdict = await TryAsync(("work_men", "8MB"), ("shared_buffers", " 1 GB"), ("bad name", "1"), ("maintenance_work_mem", "1XB"),
            ("my_extension.setting", "any 'thing'"),
            ("work-mem", "8MB"), ("log_min_messages", "panic"), ("wal_sync_method", "nix"), ("wal_keep_segments", "40"), ("port", "no port"),
            ("recovery_target_time", "no time"));
        Assert.Equal(["bad name", "maintenance_work_mem", "wal_sync_method", "work-mem", "work_men"],
            verdict.Refused.Select(r => r.Name).Order(StringComparer.Ordinal));
        Assert.All(verdict.Refused.Where(r => r.Name.StartsWith("work", StringComparison.Ordinal)), r => Assert.Contains("'work_mem'", r.Reason));
    }

    [Fact]
    public async Task What_is_compared_only_at_a_start_is_refused_before()
    {
        Assert.Equal("superuser_reserved_connections",
            Assert.Single((await TryAsync(("max_connections", "30"), ("superuser_reserved_connections", "30"))).Refused).Name);
        ParameterVerdict libraries = await TryAsync(("shared_preload_libraries", "pg_stat_statments, $libdir/pg_stat_statements"));
        Assert.Contains("'pg_stat_statements'", Assert.Single(libraries.Refused).Reason);
        Assert.Equal("$libdir/pg_stat_statements", libraries.Accepted(ServerParameters.Of([new("shared_preload_libraries", "x")]))["shared_preload_libraries"]);
        Assert.Empty((await TryAsync(("shared_preload_libraries", "nix, pg_stat_statements"))).Accepted(ServerParameters.None));
        // Loaded by every login.
        Assert.Equal(["local_preload_libraries", "session_preload_libraries"], (await TryAsync(("session_preload_libraries", "auto_explain, nix"),
            ("local_preload_libraries", "auto_explain"))).Refused.Select(static refused => refused.Name).Order(StringComparer.Ordinal));
        Assert.Empty((await TryAsync(("session_preload_libraries", "auto_explain"))).Refused);
    }

    [Fact]
    public async Task A_server_that_cannot_be_asked_refuses_nothing()
    {
        PostgresSettings settings = Settings(("work_men", "1")) with { BinDir = root };
        ParameterVerdict verdict = await ParameterTrial.RunAsync(settings, settings.Parameters);
        Assert.NotNull(verdict.NotTried);
        Assert.Empty(verdict.Refused);
    }

    [Fact]
    public async Task A_server_that_was_killed_over_an_answer_refuses_nothing()
    {
        string program = Path.Combine(root, "postgres");
        TestPrograms.Write(program, """
            #!/bin/sh
            [ "$1" = --version ] && echo 'postgres (PostgreSQL) 15.0' && exit
            grep -q work_mem postgresql.conf && kill -9 $$
            exit 0
            """);
        PostgresSettings settings = Settings(("work_mem", "8MB")) with { BinDir = root };
        ParameterVerdict verdict = await ParameterTrial.RunAsync(settings, settings.Parameters);
        Assert.NotNull(verdict.NotTried);
        Assert.Empty(verdict.Refused);
    }

    [Fact]
    public async Task What_the_server_refuses_is_in_no_file_and_the_rest_is()
    {
        Directory.CreateDirectory(Settings().DataDir);
        ServerConfiguration configuration = new(Settings(("work_men", "8MB"), ("work_mem", "8MB"), ("bad name", "1")));
        Assert.IsType<ConfigurationWrite.Written>(await configuration.WriteAsync(new ConfiguredRole.Primary(), 15));
        string text = File.ReadAllText(configuration.ConfigurationFile);
        Assert.Contains("work_mem = '8MB'", text);
        Assert.DoesNotContain("work_men", text);
        Assert.Equal(["bad name", "work_men"], configuration.LeftOut.Select(r => r.Name));
    }

    /// <summary>One line of a person keeps PostgreSQL from starting, and a standby from being told whom to follow.</summary>
    [Fact]
    public async Task Lines_of_peoples_own_files_that_the_server_refuses_are_left_out_until_they_are_corrected()
    {
        string data = Directory.CreateDirectory(Settings().DataDir).FullName, conf = Path.Combine(data, "postgresql.conf"),
            accepted = Path.Combine(data, "postgresql.accepted.conf");
        string more = Directory.CreateDirectory(Path.Combine(data, "conf.d")).FullName;
        File.WriteAllText(
            conf,
            "work_mem = 5MB\nwork_men = 8MB\ninclude_dir 'conf.d' # more\nInclude = 'lost.conf'\ninclude_if_exists 'lost.conf'\nrandom words here\ninclude "
                + "'/proc/self/mem'\n");
        File.WriteAllText(Path.Combine(more, "1.conf"), "temp_buffers = 9MB\ntemp_buffers = '9XB'\nshared_preload_libraries = '\"auto_explain, nix\"'\n");
        File.WriteAllText(Path.Combine(data, "postgresql.auto.conf"), "jit = 'off'\nshared_preload_libraries = 'pg_stat_statements, nix'\njitt = 'on'\n");
        ServerConfiguration configuration = new(Settings(("maintenance_work_mem", "8MB")));
        Assert.IsType<ConfigurationWrite.Written>(await configuration.WriteAsync(new ConfiguredRole.Primary(), 15));
        Assert.Contains("include 'postgresql.accepted.conf'", File.ReadAllText(conf));
        Assert.Equal(
            ["1.conf line 2", "1.conf line 3", "postgresql.auto.conf line 2", "postgresql.auto.conf line 3", "postgresql.base.conf line 2",
                "postgresql.base.conf line 4", "postgresql.base.conf line 6", "postgresql.base.conf line 7"],
            configuration.LeftOutLines.Select(line => Path.GetFileName(line.Split(": ")[0])).Order(StringComparer.Ordinal));
        Assert.Contains(configuration.LeftOutLines, line => line.Contains("did you mean 'work_mem'?"));
        Assert.Contains(configuration.LeftOutLines, line => line.Contains("cannot be read ("));
        Assert.Contains(configuration.LeftOutLines, line => line.Contains("quotes around the list"));
        string taken = string.Join('|',
            File.ReadAllLines(accepted).Concat(File.ReadAllLines(Path.Combine(data, "postgresql.auto.conf"))).Where(line => line[0] != '#'));
        Assert.Equal(
            "work_mem = 5MB|temp_buffers = 9MB|shared_preload_libraries = ''|jit = 'off'|shared_preload_libraries = 'pg_stat_statements'"
                + "|patroni_raft.shared_preload_libraries = 'pg_stat_statements, nix'", taken);

        Assert.False(configuration.HaveUserFilesChanged());
        File.WriteAllText(Path.Combine(data, "postgresql.base.conf"), "work_mem = 6MB\n");
        Assert.True(configuration.HaveUserFilesChanged());
        await configuration.WriteAsync(new ConfiguredRole.Primary(), 15);
        // What ALTER SYSTEM set is still wished for, and still not installed.
        Assert.Contains("nix", Assert.Single(configuration.LeftOutLines), StringComparison.Ordinal);
        Assert.Contains("include 'postgresql.base.conf'", File.ReadAllText(conf));
        Assert.False(File.Exists(accepted));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_library_that_was_missing_is_in_its_list_again_once_it_is_installed(bool isSetAnew)
    {
        string data = Directory.CreateDirectory(Settings().DataDir).FullName, automatic = Path.Combine(data, "postgresql.auto.conf"),
            libraries = Directory.CreateDirectory(Path.Combine(root, "lib")).FullName, path = $"dynamic_library_path = '$libdir:{libraries}'\n";
        File.WriteAllText(Path.Combine(data, "postgresql.conf"), path + "session_preload_libraries = 'nix'\n");
        File.WriteAllText(automatic, path + "shared_preload_libraries = 'pg_stat_statements, nix'\n");
        ServerConfiguration configuration = new(Settings());
        Assert.IsType<ConfigurationWrite.Written>(await configuration.WriteAsync(new ConfiguredRole.Primary(), 15));
        Assert.Equal(2, configuration.LeftOutLines.Length);
        Assert.Contains("\nshared_preload_libraries = 'pg_stat_statements'\n", File.ReadAllText(automatic));

        // As ALTER SYSTEM does it: all other lines in their order, then what it sets.
        string[] lines = File.ReadAllLines(automatic);
        const string Anew = "shared_preload_libraries = 'pg_stat_statements'";
        File.WriteAllLines(automatic, isSetAnew ? lines.Where(static line => line != Anew).Append(Anew) : lines.Append("jit = 'off'"));
        File.WriteAllText(Path.Combine(libraries, "nix.so"), "");
        Assert.IsType<ConfigurationWrite.Written>(await configuration.WriteAsync(new ConfiguredRole.Primary(), 15));
        Assert.Empty(configuration.LeftOutLines);
        Assert.Equal(path + (isSetAnew ? Anew + "\n" : "shared_preload_libraries = 'pg_stat_statements, nix'\njit = 'off'\n"), File.ReadAllText(automatic));
    }

    [Theory]
    [InlineData(13, "wal_keep_segments", "40", 16, "wal_keep_size", "640MB")]
    [InlineData(18, "WAL_KEEP_SEGMENTS", "40", 64, "wal_keep_size", "2560MB")]
    [InlineData(12, "wal_keep_size", "640MB", 16, "wal_keep_segments", "40")]
    [InlineData(12, "wal_keep_size", "100", 16, "wal_keep_segments", "7")]
    [InlineData(12, "wal_keep_size", "1GB", 64, "wal_keep_segments", "16")]
    [InlineData(14, "trigger_file", "/x", 16, "promote_trigger_file", "/x")]
    public void Old_names_become_those_of_the_version(int version, string name, string value, int segmentMegabytes, string newName, string newValue)
    {
        SortedDictionary<string, string> parameters = new(StringComparer.OrdinalIgnoreCase) { [name] = value };
        ParameterTranslation.Apply(parameters, version, () => segmentMegabytes * 1_048_576L);
        Assert.Equal(new KeyValuePair<string, string>(newName, newValue), Assert.Single(parameters));
    }

    [Fact]
    public void The_size_of_a_segment_is_that_of_the_files_of_WAL()
    {
        string wal = Directory.CreateDirectory(Path.Combine(root, "data", "pg_wal")).FullName;
        Assert.Equal(16 << 20, ParameterTranslation.SegmentBytesOf(Path.Combine(root, "data")));
        using (FileStream segment = File.Create(Path.Combine(wal, "000000010000000000000001"))) segment.SetLength(4 << 20);
        Assert.Equal(4 << 20, ParameterTranslation.SegmentBytesOf(Path.Combine(root, "data")));
    }
}
