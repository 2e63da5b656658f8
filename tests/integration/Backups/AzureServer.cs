using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>Azurite on loopback, with HTTPS, one account and the container "backups".</summary>
internal sealed class AzureServer(Process process, string options) : IDisposable
{
    private const string Account = "test", ApiVersion = "2021-08-06";
    private static readonly byte[] Key = "only-for-this-test"u8.ToArray();

    /// <summary>The options with which pgBackRest reaches the server.</summary>
    public string Options => options;

    public static async Task<AzureServer> StartAsync(string root)
    {
        string directory = Directory.CreateDirectory(Path.Combine(root, "azure")).FullName;
        Authority authority = await Authority.CreateAsync(Path.Combine(directory, "tls"));
        (string certificate, string key) = await authority.IssueAsync("server", "localhost", "serverAuth");
        int port = Ports.Free();
        var server = new AzureServer(Product.StartProgramLogged(directory, Path.Combine(root, "azure.log"),
        [
            "env", $"AZURITE_ACCOUNTS={Account}:{Convert.ToBase64String(Key)}", "azurite-blob", "--silent",
            "--blobHost", "127.0.0.1", "--blobPort", $"{port}", "--cert", certificate, "--key", key,
            "--location", directory, "--disableTelemetry", "--disableProductStyleUrl",
        ]), $"""
            repo1-azure-account={Account}
            repo1-azure-key={Convert.ToBase64String(Key)}
            repo1-azure-uri-style=path
            repo1-storage-host=localhost
            repo1-storage-port={port}
            repo1-storage-ca-file={authority.Certificate}

            """);
        await Wait.UntilAsync("the container", () => CreateContainerAsync(port, authority.Certificate));
        return server;
    }

    public void Dispose()
    {
        process.Kill(entireProcessTree: true);
        process.Dispose();
    }

    private static async Task<bool> CreateContainerAsync(int port, string roots)
    {
        string date = $"x-ms-date:{DateTime.UtcNow:R}", version = $"x-ms-version:{ApiVersion}";
        // The eleven standard headers of a signature are empty.
        string signed = $"PUT{new string('\n', 12)}{date}\n{version}\n/{Account}/{Account}/backups\nrestype:container";
        string signature = Convert.ToBase64String(HMACSHA256.HashData(Key, Encoding.UTF8.GetBytes(signed)));
        Printed answer = await Shell.RunAsync("curl",
        [
            "-sf", "--noproxy", "*", "--cacert", roots, "-X", "PUT", "-H", date, "-H", version,
            "-H", $"Authorization: SharedKey {Account}:{signature}",
            $"https://localhost:{port}/{Account}/backups?restype=container",
        ]);
        return answer.ExitCode == 0;
    }
}
