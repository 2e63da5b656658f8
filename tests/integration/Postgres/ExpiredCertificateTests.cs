using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A certificate ends at night, and the server that shows it goes on.</summary>
public sealed class ExpiredCertificateTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    /// <summary>
    /// <c>RefusedLoginTests</c> show that a running server which refuses its agent keeps its role; this one, that an expired certificate counts as such a
    /// refusal, and that a reload is all that a renewed one needs: nothing in the configuration tells that it is another.
    /// </summary>
    [Fact]
    public async Task A_running_server_with_an_expired_certificate_is_told_from_one_that_hangs_and_answers_again_with_a_new_one()
    {
        string directory = Directory.CreateTempSubdirectory("certificate-").FullName, certificate = Path.Combine(directory, "server.crt"),
            keyFile = Path.Combine(directory, "server.key");
        try
        {
            using RSA key = RSA.Create(2048);
            await File.WriteAllTextAsync(keyFile, key.ExportPkcs8PrivateKeyPem());
            File.SetUnixFileMode(keyFile, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            await File.WriteAllTextAsync(certificate, Until(key, DateTimeOffset.UtcNow.AddDays(-1)));
            await using TestInstance instance = await TestInstance.PrimaryAsync("a", settings => settings with
            {
                Parameters = settings.Parameters.SetItem("ssl", "on").SetItem("ssl_cert_file", certificate).SetItem("ssl_key_file", keyFile),
            });
            await using StatusReader reader = new(instance.Settings with
            {
                Superuser = TestInstance.Superuser with
                { Options = TestInstance.Superuser.Options.SetItem("sslmode", "verify-ca").SetItem("sslrootcert", certificate) },
            });
            StatusResult.NotAccepting refused = Assert.IsType<StatusResult.NotAccepting>(await reader.ReadAsync(Limit));
            Assert.Equal(ServerPhase.NotListening, refused.Phase);
            Assert.Contains("certificate", refused.Reason);

            var guard = new GuardKeeper(instance.Settings.DataDir, new("/bin/false", []), NullLogger<GuardKeeper>.Instance);
            await using LocalInstance local = new(instance.Settings, guard, NullLoggerFactory.Instance);
            Assert.NotNull(local.Controller.Adopt());
            var executor = new ActionExecutor(local, instance.Settings.Name, static _ => false, static _ => { }, NullLogger<ActionExecutor>.Instance);
            await ReloadAsync();
            await File.WriteAllTextAsync(certificate, Until(key, DateTimeOffset.UtcNow.AddDays(1)));
            await ReloadAsync();
            await Wait.UntilAsync("an answer", async () => await reader.ReadAsync(Limit) is StatusResult.Answered);

            async Task ReloadAsync() =>
                Assert.Null((await executor.ReconfigureAsync(null, new(ClusterState.Empty, await instance.StatusAsync(), default, default), default)).Failure);
        }
        finally
        {
            Directory.Delete(directory, true);
        }
    }

    /// <summary>A certificate that is its own authority, as PEM.</summary>
    private static string Until(RSA key, DateTimeOffset end)
    {
        var request = new CertificateRequest("CN=127.0.0.1", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(certificateAuthority: true, hasPathLengthConstraint: false, 0, critical: true));
        using X509Certificate2 made = request.CreateSelfSigned(end.AddDays(-30), end);
        return made.ExportCertificatePem();
    }
}
