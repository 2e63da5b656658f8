using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Tls;
using Patroni.Raft.UnitTests.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Which certificate a server gets whose files or parameters name Debian's placeholder.</summary>
public sealed class PlaceholderCertificateTests : IDisposable
{
    private const string Name = "ssl-cert-snakeoil.pem", Lines = $"ssl = on\nssl_cert_file = '{Name}'\nssl_key_file = 'key'\n";
    private static readonly TlsAuthority Authority = CertificateIssuer.NewAuthority(DateTimeOffset.UtcNow);

    private readonly ConfigurationFixture fixture = new();

    public PlaceholderCertificateTests()
    {
        Directory.CreateDirectory(Path.Combine(fixture.Directory, "data"));
        foreach (string file in new[] { Name, "own.pem", "key" }) fixture.Write(Authority.Certificate, $"data/{file}");
    }

    public void Dispose() => fixture.Dispose();

    [Theory]
    [InlineData(Lines, "{}", true)]
    [InlineData(Lines, "{ssl: on}", true)]
    [InlineData("", $"{{ssl: on, ssl_cert_file: {Name}, ssl_key_file: key}}", true)]
    [InlineData(Lines, "{ssl: off}", false)]
    [InlineData(Lines, "{ssl_cert_file: own.pem}", false)]
    [InlineData($"{Lines}ssl_cert_file = 'own.pem'\n", "{}", false)]
    [InlineData("ssl_cert_file = 'own.pem'\nssl_key_file = 'key'\n", "{ssl: on}", false)]
    [InlineData("ssl_cert_file = 'unmounted.pem'\n", "{ssl: on}", false)]
    public void Only_the_placeholder_is_replaced_and_only_on_request(string conf, string parameters, bool isReplaced)
    {
        fixture.Write(conf, "data/postgresql.conf");
        PostgresSettings before = Resolve(replaces: false, $"postgresql.parameters={parameters}");
        PostgresSettings after = Resolve(replaces: true, $"postgresql.parameters={parameters}");
        Assert.Equal((false, isReplaced), (before.HasManagedCertificate, PlaceholderCertificate.Find(before) is { Obstacle: null }));
        Assert.Equal(isReplaced ? "verify-full" : null, after.Replication.SslMode);
        Assert.Equal((isReplaced, null), (after.HasManagedCertificate, PlaceholderCertificate.Find(after)));
    }

    /// <summary>Debian's clone script leaves such a postgresql.conf. The member's report decides whether the others verify.</summary>
    [Fact]
    public void Placeholder_in_a_new_configuration_file_is_not_reported_as_the_operators_certificate()
    {
        fixture.Write(Lines, "data/postgresql.conf");
        OwnCertificate read = OwnCertificate.Read(Resolve(replaces: true));
        Assert.Equal((true, false), (read.IsConfigured, read.WithoutPlaceholder().IsConfigured));
    }

    [Fact]
    public void Member_without_data_keeps_verifying_although_ssl_is_on() =>
        Assert.True(Resolve(replaces: true, "postgresql.parameters.ssl=on").HasManagedCertificate);

    [Theory]
    [InlineData("postgresql.auto.conf", $"ssl_cert_file = '{Name}'\n")]
    [InlineData("postmaster.opts", $"postgres \"-c\" \"ssl_cert_file={Name}\"")]
    public void Placeholder_stays_where_the_agent_cannot_override_it(string file, string text)
    {
        fixture.Write(Lines, "data/postgresql.conf");
        fixture.Write(text, $"data/{file}");
        Assert.NotNull(PlaceholderCertificate.Find(Resolve(replaces: false))!.Obstacle);
    }

    [Fact]
    public void Certificate_stays_if_the_members_verify_it_or_a_CA_has_issued_it()
    {
        fixture.Write(Lines, "data/postgresql.conf");
        Assert.NotNull(PlaceholderCertificate.Find(Resolve(replaces: false, "postgresql.authentication.replication.sslmode=verify-ca"))!.Obstacle);
        fixture.Write(CertificateIssuer.Issue(Authority, new(["db"], TimeSpan.FromDays(1)), DateTimeOffset.UtcNow), $"data/{Name}");
        Assert.NotNull(PlaceholderCertificate.Find(Resolve(replaces: false))!.Obstacle);
    }

    private PostgresSettings Resolve(bool replaces, params string[] set)
    {
        NodeConfiguration node = fixture.Load(ConfigurationFixture.Minimal, set: set).Configuration!;
        OwnCertificate own = OwnCertificate.Read(AgentSettings.ForPostgres(node, DynamicConfiguration.Default));
        ManagedTls tls = ManagedTls.Of(new(node.Raft.DataDirectory), new(1, TlsMode.Verified, Authority) { ReplacesPlaceholder = replaces })!;
        return AgentSettings.ForPostgres(node.With(tls.With(own)), DynamicConfiguration.Default);
    }
}
