using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>The files of a start that goes back to everything of the last one, wherever it is written, and those that come after it.</summary>
public sealed class FormerFilesTests : IDisposable
{
    private readonly string root = Directory.CreateTempSubdirectory("former-").FullName;

    public FormerFilesTests() => Directory.CreateDirectory(Data);

    public void Dispose() => Directory.Delete(root, recursive: true);

    private string Data => Path.Combine(root, "data");
    private string Conf => Read("postgresql.conf");
    private string Read(string file) => File.ReadAllText(Path.Combine(Data, file));
    private void Write(string file, string text) => File.WriteAllText(Path.Combine(Data, file), text);

    private ServerConfiguration With(string hba, params (string Name, string Value)[] parameters) => new(new PostgresSettings
    {
        Name = new("n"), Scope = "s", DataDir = Data, StateDirectory = Path.Combine(root, "state"),
        BinDir = Environment.GetEnvironmentVariable("PG_BIN_DIR") is { Length: > 0 } given ? given : "/usr/lib/postgresql/15/bin",
        ConnectAddress = new("h", 5432), PgPass = Path.Combine(root, "pgpass"), Superuser = new() { Username = "postgres" },
        Replication = new() { Username = "repl" }, PgHba = ["host all all all md5", hba],
        Parameters = ServerParameters.Of(parameters.Select(static p => KeyValuePair.Create(p.Name, p.Value))),
    });

    private static async Task WriteAsync(ServerConfiguration files) =>
        Assert.IsType<ConfigurationWrite.Written>(await files.WriteAsync(new ConfiguredRole.Primary(), 15));

    [Fact]
    public async Task They_hold_what_the_last_start_had_and_afterwards_what_is_configured()
    {
        Directory.CreateDirectory(Path.Combine(root, "state"));
        Write("postgresql.conf", "ssl_ecdh_curve = prime256v1\nlog_filename = 'a.log'\n");
        Write("postgresql.auto.conf", "shared_buffers = '1GB'\n");
        ServerConfiguration files = With("host app all all md5", ("ssl_ciphers", "HIGH"), ("work_mem", "5MB"));
        await WriteAsync(files);
        Assert.Null(await files.TakeFormerAsync("nothing to go back to"));
        files.TakeConfigured();
        await files.KeepStartedAsync();

        Write("postgresql.base.conf", "ssl_ecdh_curve = nonsense\nlog_filename = 'a.log'\nssl_dh_params_file = '/nix'\n");
        Write("postgresql.auto.conf", "shared_buffers = '4TB'\njit = 'off'\n");
        files = With("host app all all ldap ldapprefix=x ldapport=y", ("ssl_ciphers", "nonsense"), ("work_mem", "6MB"));
        await WriteAsync(files);
        string own = Read("postgresql.base.conf"), automatic = Read("postgresql.auto.conf"), rules = Read("pg_hba.conf");

        FormerStart former = Assert.IsType<FormerStart>(await files.TakeFormerAsync("something"));
        await WriteAsync(files);
        Assert.Contains("ssl_ciphers = 'HIGH'", Conf);
        Assert.Contains("ssl_ecdh_curve = 'prime256v1'", Conf);
        Assert.Contains("shared_buffers = '1GB'", Conf);
        Assert.Contains("work_mem = '6MB'", Conf);
        Assert.DoesNotContain("\nssl_dh_params_file", "\n" + Read("postgresql.accepted.conf"));
        Assert.DoesNotContain("\nshared_buffers", "\n" + Read("postgresql.auto.conf"));
        Assert.Contains("jit", Read("postgresql.auto.conf"));
        Assert.EndsWith("host app all all md5\n", Read("pg_hba.conf"));
        // PostgreSQL named nothing: most starts fail by what holds until the end.
        Assert.Equal("shared_buffers = '4TB' in postgresql.auto.conf", Assert.Single(former.Obstacles).ToString());
        await files.KeepStartedAsync();

        Assert.True(files.TakeConfigured());
        Assert.Equal((own, automatic, rules), (Read("postgresql.base.conf"), Read("postgresql.auto.conf"), Read("pg_hba.conf")));
        await WriteAsync(files);
        Assert.Contains("ssl_ciphers = 'nonsense'", Conf);
        Assert.Contains("include 'postgresql.base.conf'", Conf);
        Assert.Equal((own, automatic, rules), (Read("postgresql.base.conf"), Read("postgresql.auto.conf"), Read("pg_hba.conf")));

        // An agent that was killed over such a start leaves the files to the next one.
        await files.TakeFormerAsync("once more");
        Assert.NotEqual(rules, Read("pg_hba.conf"));
        await WriteAsync(With("host app all all ldap ldapprefix=x ldapport=y"));
        Assert.Equal((automatic, rules), (Read("postgresql.auto.conf"), Read("pg_hba.conf")));
    }
}
