using System.Diagnostics;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>SeaweedFS on loopback, with HTTPS, one key and the bucket "backups".</summary>
internal sealed class S3Server(Process process, string options, int plainPort) : IDisposable
{
    public const string Key = "only-for-this-test", Secret = "also-only-for-this-test";

    public int ProcessId => process.Id;

    /// <summary>A port of the server that speaks HTTP without TLS.</summary>
    public int PlainPort => plainPort;

    /// <summary>The options with which pgBackRest reaches the server.</summary>
    public string Options => options;

    public static async Task<S3Server> StartAsync(string root)
    {
        string directory = Directory.CreateDirectory(Path.Combine(root, "s3")).FullName;
        Authority authority = await Authority.CreateAsync(Path.Combine(directory, "tls"));
        (string certificate, string key) = await authority.IssueAsync("server", "localhost", "serverAuth");
        await File.WriteAllTextAsync($"{directory}/s3.json",
            $$"""{"identities": [{"name": "test", "credentials": [{"accessKey": "{{Key}}", "secretKey": "{{Secret}}"}], "actions": ["Admin"]}]}""");
        (int port, int filer) = (Ports.Free(), Ports.Free());
        var server = new S3Server(Product.StartProgramLogged(directory, Path.Combine(root, "s3.log"),
        [
            "weed", "server", $"-dir={directory}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
            "-master.volumeSizeLimitMB=64", "-volume.max=40", "-volume.minFreeSpace=0", $"-filer.port={filer}", $"-filer.localSocket={directory}/filer.sock",
            "-s3", $"-s3.port={port}", "-s3.port.iceberg=0", $"-s3.config={directory}/s3.json", $"-s3.localSocket={directory}/s3.sock",
            $"-s3.cert.file={certificate}", $"-s3.key.file={key}",
            .. "master.port master.port.grpc volume.port volume.port.grpc filer.port.grpc s3.port.grpc".Split(' ').Select(static name => $"-{name}={Ports.Free()}"),
        ]), $"""
            repo1-s3-endpoint=localhost
            repo1-storage-port={port}
            repo1-storage-ca-file={authority.Certificate}
            repo1-s3-uri-style=path
            repo1-s3-region=us-east-1
            repo1-s3-key={Key}
            repo1-s3-key-secret={Secret}

            """, filer);
        await Wait.UntilAsync("the bucket", async () =>
            (await Rest.SendAsync(HttpMethod.Put, $"http://127.0.0.1:{filer}/buckets/backups/first", "content")).Status == 201);
        await Wait.UntilAsync("the S3 port", async () =>
            (await Shell.RunAsync("curl", ["-s", "--noproxy", "*", "--cacert", authority.Certificate, $"https://localhost:{port}/"])).ExitCode == 0);
        return server;
    }

    public void Dispose()
    {
        process.Kill(entireProcessTree: true);
        process.Dispose();
    }
}
