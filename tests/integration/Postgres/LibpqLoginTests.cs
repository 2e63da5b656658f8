using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Npgsql;
using Npgsql.Replication;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>The agent logs in where libpq does, and refuses the servers that libpq refuses.</summary>
public sealed class LibpqLoginTests
{
    private const string Password = "5\u00B5m\u00A0\u00BD";

    [Fact]
    public async Task Tls_options_and_passwords_have_the_same_result_as_in_psql()
    {
        using SilentIssuer issuer = new(), other = new();
        (string certificate, string key) = issuer.Issue("127.0.0.1", 1);
        await using TestInstance server = await TestInstance.PrimaryAsync("a", settings => settings with
        {
            Parameters = settings.Parameters.SetItem("ssl", "on").SetItem("ssl_cert_file", certificate).SetItem("ssl_key_file", key),
            PgHba = ["hostssl all hashed all md5", "host all clear all password", "host all hashed all reject", .. settings.PgHba],
        });
        await using LocalServer admin = LocalServer.At(new(server.Settings.UnixSocketDirectories[0], server.Settings.Port), TestInstance.Superuser,
            "postgres", null);
        Assert.True(await SucceedsAsync(() => admin.ScalarAsync($"""
            CREATE USER scram REPLICATION PASSWORD '{Password}'; SET password_encryption = md5;
            CREATE USER hashed REPLICATION PASSWORD '{Password}'; CREATE USER clear REPLICATION PASSWORD '{Password}'
            """, default)));

        foreach (string user in (string[])["scram", "hashed", "clear"])
        {
            await CheckAsync(true, "", user);
            await CheckAsync(false, "", user, Password + "x");
        }
        await CheckAsync(true, "sslmode=require channel_binding=require");
        await CheckAsync(true, $"sslmode=require sslrootcert={issuer.Root}", host: "localhost");
        await CheckAsync(false, $"sslmode=require sslrootcert={other.Root}");
        await CheckAsync(true, $"sslmode=prefer sslrootcert={other.Root}");
        await CheckAsync(true, $"sslmode=require sslrootcert={issuer.Root}.missing");
        await CheckAsync(false, $"sslmode=verify-ca sslrootcert={issuer.Root}.missing");
        await CheckAsync(false, $"sslmode=verify-ca sslrootcert={key}");
        await CheckAsync(false, "sslmode=verify-ca");
        await CheckAsync(true, $"sslmode=verify-full sslrootcert={issuer.Root}");
        await CheckAsync(false, $"sslmode=verify-full sslrootcert={issuer.Root}", host: "localhost");
        await CheckAsync(true, $"sslmode=require sslcert={certificate}.missing sslkey={key}.missing");
        await CheckAsync(true, $"sslmode=prefer sslcert={certificate} sslkey={key}.missing");
        await CheckAsync(false, $"sslmode=require sslcert={certificate} sslkey={key}.missing");
        await CheckAsync(true, $"sslmode=verify-ca sslrootcert={issuer.Root} sslcrl={issuer.Revoke(2)}");
        await CheckAsync(false, $"sslmode=verify-ca sslrootcert={issuer.Root} sslcrl={issuer.Revoke(1)}");
        Assert.False(issuer.WasContacted);

        async Task CheckAsync(bool expected, string options, string name = "scram", string password = Password, string host = "127.0.0.1")
        {
            Credentials user = new() { Username = name, Password = password, Options = ServerParameters.Of(Conninfo.Parse(options)!) };
            await using LocalServer target = LocalServer.At(new(host, server.Settings.Port), user, "postgres", null);
            Printed psql = await Shell.RunAsync(server.Settings.Binary("psql"),
                ["-Xwc", "", $"host={host} port={server.Settings.Port} dbname=postgres user={name} password='{password}' {options}"]);
            bool sql = await SucceedsAsync(() => target.ScalarAsync("SELECT 1", default));
            bool replication = await SucceedsAsync(
                async () => await (await target.OpenReplicationAsync<LogicalReplicationConnection>(default)).DisposeAsync());
            Assert.True((psql.ExitCode == 0, sql, replication) == (expected, expected, expected),
                $"{name} {options}: SQL {sql}, replication {replication}, psql {psql.ExitCode} {psql.Error}");
        }
    }

    [Fact]
    public async Task Normalized_passwords_match_the_secrets_that_PostgreSQL_stores()
    {
        await using TestInstance server = await TestInstance.PrimaryAsync("a");
        await using NpgsqlConnection connection = await server.ConnectAsync();
        await server.SqlAsync("CREATE ROLE r");
        (int First, int Count)[] blocks =
            [(0x41, 58), (0xA0, 0x180), (0x300, 0x40), (0x300, 0x30), (0x1100, 0xC3), (0x1E00, 0x380), (0x3041, 0x3A0), (0xFB00, 0x500), (0x1D400, 0x400)];
        Random random = new(1);
        string[] passwords =
        [
            "\u00AD", "a\u00ADb\u200Bc", "\u00B5\U0001F600", "\u00B5\t", "a\u0340", "\u05D0\u00BD\u05D1", "\u05D0\u00BD", "\u05D0\u00B5\u05D1",
            "\u1100\u1161\u11A8\uAC00\u11A8\uAC01\u11A8", "s\u0307\u0323", "a\u0305\u0301", "\u0958", "\uFF76\uFF9E", "\U0002F868", "\u0B47\u0B3E",
            .. Enumerable.Range(0, 150).Select(_ => string.Concat(
                random.GetItems(blocks, 5).Select(block => char.ConvertFromUtf32(block.First + random.Next(block.Count))))),
        ];
        foreach (string password in passwords)
        {
            await using NpgsqlCommand command = new(
                $"ALTER ROLE r PASSWORD {Users.Literal(password)}; SELECT rolpassword FROM pg_authid WHERE rolname = 'r'", connection);
            // SCRAM-SHA-256$iterations:salt$stored key:server key
            string[] secret = ((string)(await command.ExecuteScalarAsync())!).Split('$', ':');
            byte[] salted = Rfc2898DeriveBytes.Pbkdf2(
                SaslPrep.Of(password), Convert.FromBase64String(secret[2]), int.Parse(secret[1]), HashAlgorithmName.SHA256, 32);
            Assert.True(secret[4] == Convert.ToBase64String(HMACSHA256.HashData(salted, "Server Key"u8)),
                string.Join(' ', password.EnumerateRunes().Select(static rune => $"U+{rune.Value:X4}")));
        }
    }

    [Fact]
    public async Task A_cluster_forms_with_silent_issuer_urls_and_passwords_that_need_normalization()
    {
        using SilentIssuer issuer = new();
        (string certificate, string key) = issuer.Issue("localhost", 1);
        await using TestCluster cluster = new(new() { DataNodes = 2 });
        JsonNode postgresql = cluster.Document["postgresql"]!, parameters = postgresql["parameters"]!;
        (parameters["ssl"], parameters["ssl_cert_file"], parameters["ssl_key_file"], parameters["ssl_ca_file"]) = ("on", certificate, key, issuer.Root);
        foreach (JsonNode user in postgresql["authentication"]!.AsObject().Select(static entry => entry.Value!))
        {
            (user["password"], user["sslmode"]) = (Password, "require");
            (user["sslcert"], user["sslkey"], user["sslpassword"]) = (certificate, key, "unused");
        }
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            cluster.StartAll();
            await Wait.UntilAsync("a streaming replica",
                async () => issuer.WasContacted || await cluster.FindOnlyAsync(static node => node.StreamsAsync()) is not null);
            Assert.False(issuer.WasContacted);
        });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Requests_to_the_REST_API_download_no_issuer(bool insecure)
    {
        using SilentIssuer issuer = new();
        (string certificate, string key) = issuer.Issue("localhost", 1);
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        using TcpClient outgoing = new();
        await outgoing.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using TcpClient incoming = await listener.AcceptTcpClientAsync();
        await using SslStream client = new(outgoing.GetStream()), server = new(incoming.GetStream());
        SslClientAuthenticationOptions options = NodeRequestTls.Of(
            new() { Authentication = null, Insecure = false, CaCert = null, CertFile = null, KeyFile = null, KeyFilePassword = null }, insecure);
        options.TargetHost = "localhost";
        _ = server.AuthenticateAsServerAsync(new SslServerAuthenticationOptions
        {
            ServerCertificateContext = SslStreamCertificateContext.Create(X509Certificate2.CreateFromPemFile(certificate, key), null, offline: true),
        });
        Assert.Equal(insecure, await Record.ExceptionAsync(() => client.AuthenticateAsClientAsync(options)) is null);
        Assert.False(issuer.WasContacted);
    }

    /// <summary>A login that times out on a busy machine is repeated.</summary>
    private static async Task<bool> SucceedsAsync(Func<Task> login)
    {
        Exception? error = null;
        await Wait.UntilAsync("an answer to the login",
            async () => (error = await Record.ExceptionAsync(login))?.GetBaseException() is not (TimeoutException or OperationCanceledException));
        Assert.True(error is null or NpgsqlException, error?.ToString());
        return error is null;
    }
}
