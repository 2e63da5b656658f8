using Npgsql;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>Generated configurations: whatever a real server accepts, the agent's checks accept too.</summary>
public sealed class AcceptedConfigurationTests
{
    private readonly Random random = new(1);

    [Fact]
    public async Task Every_hba_line_that_PostgreSQL_parses_is_accepted()
    {
        await using TestInstance server = await TestInstance.PrimaryAsync("a");
        int major = (await server.ControlAsync()).MajorVersion;
        foreach ((string name, string text) in new[] { ("names", "a, b"), ("network", "127.0.0.0/8"), ("method", "md5"), ("option", "map=m") })
            await File.WriteAllTextAsync(Path.Combine(server.Settings.DataDir, name), text);
        string[] lines = [.. Enumerable.Range(0, 5000).Select(_ => HbaLine())];
        // The view reads the file without loading it.
        await File.WriteAllLinesAsync(Path.Combine(server.Settings.DataDir, "pg_hba.conf"), lines);
        int[] parsed = (int[])(await server.SqlAsync("SELECT array_agg(line_number) FROM pg_hba_file_rules WHERE type IS NOT NULL"))!;
        Assert.InRange(parsed.Length, 500, 4500);
        foreach (int version in (int[])[0, major])
        {
            string[] refused = [.. parsed.Select(number => HbaRules.Parse([lines[number - 1]], version).Problem).OfType<string>()];
            Assert.True(refused.Length == 0, $"{refused.Length} of {parsed.Length}:\n{string.Join('\n', refused.Take(20))}");
        }
        // A connection to any loopback address comes from 127.0.0.1.
        Assert.Null(HbaLockout.WhyLockedOut(server.Settings with { ListenAddresses = ["127.0.1.1"] }));
    }

    [Fact]
    public async Task Every_parameter_value_that_PostgreSQL_applies_is_accepted()
    {
        await using TestInstance server = await TestInstance.PrimaryAsync("a");
        await using NpgsqlConnection session = await server.ConnectAsync();
        // Each row is a name and values for it. Parameters that need a restart keep their value, because the view cannot judge another one.
        // It also judges each value alone, so parameters that conflict with others are left out.
        string[][] candidates = [.. (await TextsAsync("""
            SELECT array_agg(concat_ws('|', name, setting, current_setting(name), CASE WHEN context <> 'postmaster' AND vartype <> 'string' THEN concat_ws('|',
              min_val, max_val, upper(array_to_string(enumvals, '|')), CASE vartype WHEN 'bool' THEN 'ye|OF|1|t' WHEN 'real' THEN '1e0|.5'
              WHEN 'integer' THEN '0x40|0100|+64| 64 |6.4e1|1.5MB|2 min' END) END) ORDER BY name COLLATE "C")
            FROM pg_settings WHERE context <> 'internal' AND name !~ '^(transaction_|recovery_target|log_statement_stats)'
            """)).Select(static row => row.Split('|')), ["app.gr\u00F6\u00DFe", "1"], ["App.Text_1", "it's # \\ \"\u00B5\"", "two\nlines", ""]];
        for (int round = 0; round < 12; round++)
        {
            var set = ServerParameters.Of(
                candidates.Select(row => KeyValuePair.Create(Pick(row[0], char.ToUpperInvariant(row[0][0]) + row[0][1..]), Pick(row[1..]))));
            await File.WriteAllLinesAsync(Path.Combine(server.Settings.DataDir, "postgresql.auto.conf"),
                set.Select(static one => $"{one.Key} = {PostgresqlConf.Quote(one.Value)}"));
            string[] applied = await TextsAsync("SELECT array_agg(name) FROM pg_file_settings WHERE applied AND sourcefile LIKE '%auto.conf'");
            Assert.InRange(applied.Length, 200, set.Count - 1);
            await AcceptsAsync(set.Where(one => applied.Contains(one.Key)));
        }

        string libraries = Directory.CreateDirectory(Path.Combine(server.Root, "lib")).FullName;
        string installed = (await TextsAsync("SELECT array[setting] FROM pg_config WHERE name = 'PKGLIBDIR'"))[0];
        foreach (string name in (string[])["own", "a,b", "a\"b"]) File.CreateSymbolicLink($"{libraries}/{name}.so", $"{installed}/plpgsql.so");
        foreach (string list in (string[])["own", " own.so , plpgsql", "\"a,b\",$libdir/plpgsql", "\"a\"\"b\"", $"{libraries}//own", "own/"])
        {
            string path = $"{libraries}/:$libdir";
            File.Delete(Path.Combine(server.Settings.DataDir, "postgresql.auto.conf"));
            await using NpgsqlConnection loading = new(new NpgsqlConnectionStringBuilder(session.ConnectionString)
            {
                Password = TestInstance.Superuser.Password,
                Options = $"-c dynamic_library_path={path} -c session_preload_libraries={list.Replace(" ", "\\ ")}",
            }.ConnectionString);
            await loading.OpenAsync();
            await AcceptsAsync([new("dynamic_library_path", path), new("session_preload_libraries", list)]);
        }

        async Task<string[]> TextsAsync(string sql)
        {
            await using NpgsqlCommand command = new(sql, session);
            return (string[])(await command.ExecuteScalarAsync())!;
        }

        async Task AcceptsAsync(IEnumerable<KeyValuePair<string, string>> parameters)
        {
            ParameterVerdict verdict = await ParameterTrial.RunAsync(server.Settings, ServerParameters.Of(parameters));
            Assert.True(verdict is { NotTried: null, Refused.IsEmpty: true }, verdict.NotTried + string.Join('\n', verdict.Refused));
        }
    }

    private string HbaLine()
    {
        string type = Pick("local", "host", "host", "hostssl", "hostssl", "hostnossl", "hostgssenc", "hostnogssenc");
        string address = type == "local" ? "" : Pick("all", "samehost", "samenet", ".example.invalid", "127.0.0.1/32", "127.1/16", "0/0", "0x7f.1/+8",
            "127.0.0.01/032", "127.0.0.0 255.0.0.0", "127.1 0xff000000", "::1/128", "::ffff:127.0.0.1/128", "::1 ffff::", "fe80::1%lo/64",
            "fe80::1%1 ffff::", "[::1]", "127.0.0.256", "127.0.0.09", "127.0.0.1:5432", "127.0.0.1", "::/129", "@network");
        string method = Pick("trust", "reject", "md5", "password", "scram-sha-256", "ident", "peer", "cert", "gss", "gss include_realm=0 krb_realm=R",
            "pam pamservice=p,pam_use_hostname=1", "ldap ldapserver=localhost ldapprefix= ldapsuffix=s", "ldap ldapurl=ldap://localhost/dc=x?uid?sub",
            "ldap ldapserver=localhost ldapbasedn=\"dc=a,dc=b\" ldapbindpasswd=\"#\"\"\" ldapscheme=ldaps ldapport=1",
            "radius radiusservers=127.0.0.1 radiussecrets=s", "@method", "sspi");
        string option = Pick("", "", Pick("map=m", "clientcert=verify-ca", "clientcert=verify-full", "clientcert=1", "clientname=DN", "@option", "#\"x"));
        return string.Concat($"{type} {Names()} {Names()} {address} {method} {option}".Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(word => (random.Next(12) == 0 ? $"\"{word}\"" : word) + Pick(" ", " ", " ", " ", "\t", " \r", " ,")));

        string Names() => string.Join(Pick(",", ",\t", ",,"), Enumerable.Range(0, random.Next(1, 3)).Select(_ =>
            Pick("all", "replication", "sameuser", "+group", "@names", "\"a\tb\"", "\"a\"\"b\"", "a\"#\"b", "\"\"", "a\u00A0b", "\"/^a{1,2}$\"", "a\\b")));
    }

    private string Pick(params string[] values) => values[random.Next(values.Length)];
}
