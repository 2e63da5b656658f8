using System.Net;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Who is surely locked out by lines of pg_hba.conf (manual, "The pg_hba.conf File").</summary>
public sealed class HbaRulesTests
{
    private static readonly HbaLogin Loopback = new("postgres", "postgres", false, IPAddress.Loopback, true);
    private static readonly HbaLogin Socket = new("postgres", "postgres", true, null, false);

    private static string? Why(HbaLogin login, params string[] lines) => HbaRules.Parse(lines).WhyRefused(login);

    [Theory]
    [InlineData("host all all 127.0.0.1/32 scram-sha-256")]
    [InlineData("host all postgres 127.0.0.0 255.0.0.0 md5")]
    [InlineData("host all all all md5 # everybody")]
    [InlineData("hostssl all all 0.0.0.0/0 cert map=x")]
    [InlineData("host \"postgres\" app, postgres 127.0.0.1/32 trust")]
    [InlineData("host app,postgres \"postgres\" samehost ldap ldapserver=\"a b\" ldapprefix=c")]
    [InlineData("host sameuser +dba localhost gss")]
    [InlineData("host all @admins 127.0.0.1/32 md5")]
    [InlineData("host all /^post 127.0.0.1/32 md5")]
    [InlineData("host all \"/^pos{1,2}t\" 127.1/32 md5 \\")]
    [InlineData("include pg_hba_local.conf")]
    [InlineData("hostssl all all all scram-sha-256 clientcert=verify-ca clientname=DN")]
    [InlineData("hostssl all all all md5 clientcert=1")]
    [InlineData("host all all all ldap ldapurl=\"ldap://x/dc=y?uid?sub\"")]
    [InlineData("host all all all radius radiusservers=\"a,b\" radiussecrets=c")]
    public void Whom_a_line_lets_in_or_may_let_in_is_not_locked_out(string line) => Assert.Null(Why(Loopback, line));

    [Theory]
    [InlineData("host all app 127.0.0.1/32 trust", "no line matches user \"postgres\" to database \"postgres\" from 127.0.0.1")]
    [InlineData("host app all 127.0.0.1/32 trust", "no line matches")]
    [InlineData("host replication all 127.0.0.1/32 trust", "no line matches")]
    [InlineData("host all \"all\" 127.0.0.1/32 trust", "no line matches")]
    [InlineData("host all all 10.0.0.0/8 trust", "no line matches")]
    [InlineData("host all all ::1/128 trust", "no line matches")]
    [InlineData("local all all trust", "no line matches")]
    [InlineData("host all all 127.0.0.1/32 reject", "rejects user \"postgres\"")]
    [InlineData("# nothing", "list of rules is empty")]
    [InlineData("host all all 127.0.0.1/33 trust", "no valid mask")]
    [InlineData("host all all 127.0.0.1 trust", "has no mask")]
    [InlineData("host all all 127.0.0.1/32 skram", "not a valid authentication method")]
    [InlineData("host all all 127.0.0.1/32 peer", "only with 'local'")]
    [InlineData("hots all all 127.0.0.1/32 trust", "not a valid connection type")]
    [InlineData("host all all", "the address is missing")]
    [InlineData("host all all all md5 foo=bar", "'foo' is not a valid option")]
    [InlineData("host all all all md5 foo", "'foo' must have the form name=value")]
    [InlineData("host all all all md5 map=x", "'map' does not work with 'md5'")]
    [InlineData("host all all all md5 clientcert=verify-ca", "only with 'hostssl'")]
    [InlineData("hostssl all all all md5 clientcert=yes", "cannot be 'yes'")]
    [InlineData("host all all all ldap", "'ldap' needs")]
    [InlineData("host all all all ldap ldapprefix=x ldapbasedn=y", "'ldapbasedn' cannot be combined")]
    [InlineData("host all all all radius radiusservers=a", "needs 'radiussecrets'")]
    [InlineData("host all all all bsd", "not a valid authentication method")]
    public void Whom_no_line_lets_in_is_locked_out(string line, string reason) => Assert.Contains(reason, Why(Loopback, line));

    [Fact]
    public void The_first_line_that_matches_decides_and_one_that_may_match_is_given_the_benefit_of_the_doubt()
    {
        Assert.Null(Why(Loopback, "host all postgres 127.0.0.1/32 md5", "host all all all reject"));
        Assert.NotNull(Why(Loopback, "host all postgres 127.0.0.1/32 reject", "host all all all trust"));
        Assert.Null(Why(Loopback, "host all +dba all reject", "host all all all trust"));
        Assert.NotNull(Why(Loopback, "host all +dba all reject", "host all app all trust"));
        Assert.Null(Why(Loopback, "hostssl all all all reject", "host all all all trust"));
    }

    [Fact]
    public void Login_is_locked_out_if_one_line_rejects_it_with_TLS_and_another_without()
    {
        string[] guard = ["hostnossl all all all reject", "hostnossl replication all all reject"];
        Assert.NotNull(Why(Loopback, [.. guard, "hostnossl all all 127.0.0.1/32 trust"]));
        Assert.NotNull(Why(Loopback, [.. guard, "hostssl all all all reject", "host all all all trust"]));
        Assert.NotNull(Why(Loopback with { UsesTls = true }, "hostnossl all all all trust"));
        Assert.Null(Why(Loopback, [.. guard, "host all all 127.0.0.1/32 trust"]));
        Assert.False(HbaRules.Parse([.. guard, "hostnossl replication rep 10.0.0.0/8 trust"]).MayReplicate("rep"));
        Assert.True(HbaRules.Parse([.. guard, "host replication rep 10.0.0.0/8 trust"]).MayReplicate("rep"));
    }

    [Fact]
    public void A_line_that_cannot_be_read_makes_the_whole_file_void() =>
        Assert.Contains("PostgreSQL cannot read the line", Why(Loopback, "host all all all trust", "host all all all nonsense"));

    [Fact]
    public void Each_version_has_words_of_its_own()
    {
        Assert.Null(HbaRules.Parse(["include x"], 16).Problem);
        Assert.NotNull(HbaRules.Parse(["include x"], 15).Problem);
        Assert.Null(HbaRules.Parse(["hostssl all all all cert clientcert=verify-ca"], 13).Problem);
        Assert.NotNull(HbaRules.Parse(["hostssl all all all cert clientcert=verify-ca"], 14).Problem);
        Assert.Null(HbaRules.Parse(["hostssl all all all md5 clientcert=1"], 13).Problem);
        Assert.NotNull(HbaRules.Parse(["hostssl all all all md5 clientcert=1"], 14).Problem);
        Assert.NotNull(HbaRules.Parse(["hostssl all all all md5 clientname=DN"], 13).Problem);
        const string Radius = "host all all all radius radiusservers=a radiussecrets=b";
        Assert.Null(HbaRules.Parse([Radius], 18).Problem);
        Assert.NotNull(HbaRules.Parse([Radius], 19).Problem);
        const string Validator = "host all all all oauth issuer=https://issuer scope=openid validator.audience=db";
        Assert.NotNull(HbaRules.Parse([Validator], 18).Problem);
        Assert.Null(HbaRules.Parse([Validator], 19).Problem);
        Assert.NotNull(HbaRules.Parse(["host all all all md5 validator.audience=db"], 19).Problem);
    }

    [Theory]
    [InlineData("m /^(.*)@x$ \\1", true)]
    [InlineData("m \"a b\" c # d", true)]
    [InlineData("include y", true)]
    [InlineData("m x", false)]
    [InlineData("m x,y z", false)]
    public void A_map_of_user_names_has_three_fields(string line, bool isTaken) =>
        Assert.Equal(isTaken, HbaLockout.WhyNoMaps(["# maps", "o a b", line]) is null);

    /// <summary>One line that PostgreSQL cannot read makes the whole file void, and a new replica would not start with it.</summary>
    [Theory]
    [InlineData(null, false)]
    [InlineData("", false)]
    [InlineData("validator", true)]
    public void A_line_for_tokens_is_taken_only_where_something_checks_them(string? libraries, bool isTaken)
    {
        PostgresSettings settings = new()
        {
            Name = new("n"), Scope = "s", DataDir = "/nonexistent", StateDirectory = "/nonexistent", ConnectAddress = new("h", 5432), PgPass = "/nonexistent",
            Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" },
            Parameters = ServerParameters.Of(libraries is null ? [] : [new("oauth_validator_libraries", libraries)]),
            PgHba = ["host app all all oauth issuer=https://issuer scope=openid", "host all all all scram-sha-256"],
        };
        Assert.Equal(isTaken, HbaLockout.WhyLockedOut(settings, 18) is null);
    }

    [Fact]
    public void The_socket_is_reached_by_local_lines_only()
    {
        Assert.Null(Why(Socket, "local all all peer map=x"));
        Assert.Contains("over the unix socket", Why(Socket, "host all all all trust"));
    }

    [Fact]
    public void Lines_may_be_continued_and_entries_may_hold_several()
    {
        Assert.Null(Why(Loopback, "host all \\", "all all trust"));
        Assert.Null(Why(Loopback, "local all all peer\nhost all all all trust\n"));
    }

    [Fact]
    public void Without_TLS_lines_for_it_do_not_count() =>
        Assert.NotNull(Why(Loopback with { MayUseTls = false }, "hostssl all all all trust"));

    [Fact]
    public void Replication_needs_a_line_of_its_own()
    {
        Assert.False(HbaRules.Parse(["host all all all trust"]).MayReplicate("rep"));
        Assert.False(HbaRules.Parse(["local replication rep trust"]).MayReplicate("rep"));
        Assert.False(HbaRules.Parse(["host \"replication\" rep all trust"]).MayReplicate("rep"));
        Assert.True(HbaRules.Parse(["host all all all trust", "host replication rep 10.0.0.0/8 scram-sha-256"]).MayReplicate("rep"));
    }
}
