using System.Diagnostics;
using System.Net.Sockets;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A Kerberos realm of its own: MIT's server, which <c>./test</c> unpacks, with its database and keys in one directory.</summary>
internal sealed class KerberosServer : IAsyncDisposable
{
    private const string Realm = "TEST";
    private readonly string directory;
    private readonly int port = Ports.Free();
    private Process? process;

    private KerberosServer(string directory) => this.directory = directory;

    /// <summary>The keys of services and, in a file of their own, of clients.</summary>
    public string ServerKeys => Path.Combine(directory, "server.keytab");

    /// <summary>What a program needs in its environment to get tickets for the client, NAME=VALUE.</summary>
    public IReadOnlyList<string> Environment => [$"KRB5_CONFIG={directory}/krb5.conf", $"KRB5_CLIENT_KTNAME={directory}/client.keytab", "KRB5CCNAME=MEMORY:"];

    /// <summary>Makes a realm with one service and one client, and starts its server.</summary>
    public static async Task<KerberosServer> StartAsync(string directory, string service, string client)
    {
        Directory.CreateDirectory(directory);
        var server = new KerberosServer(directory);
        await server.WriteAsync();
        await server.RunAsync("kdb5_util", "create", "-s", "-P", "of-this-test");
        foreach ((string name, string keys) in new[] { (service, "server"), (client, "client") })
        {
            await server.RunAsync("kadmin.local", "-q", $"addprinc -randkey {name}");
            await server.RunAsync("kadmin.local", "-q", $"ktadd -k {directory}/{keys}.keytab {name}");
        }
        server.process = Process.Start(Product.Prepare(directory, "/usr/bin/env", server.Command("krb5kdc", "-n")))!;
        await Wait.UntilAsync("the Kerberos server to listen", server.ListensAsync);
        return server;
    }

    public async ValueTask DisposeAsync()
    {
        process!.Kill();
        await process.WaitForExitAsync();
        process.Dispose();
    }

    private async Task WriteAsync()
    {
        // Addresses are names here, and nobody is asked for others.
        await File.WriteAllTextAsync(Path.Combine(directory, "krb5.conf"), $$"""
            [libdefaults]
              default_realm = {{Realm}}
              dns_lookup_kdc = false
              dns_lookup_realm = false
              dns_canonicalize_hostname = false
              rdns = false
            [realms]
              {{Realm}} = {
                kdc = 127.0.0.1:{{port}}
              }
            [dbmodules]
              db_module_dir = {{Libraries}}/krb5/plugins/kdb

            """);
        await File.WriteAllTextAsync(Path.Combine(directory, "kdc.conf"), $$"""
            [kdcdefaults]
              kdc_listen = 127.0.0.1:{{port}}
              kdc_tcp_listen = 127.0.0.1:{{port}}
            [realms]
              {{Realm}} = {
                database_name = {{directory}}/principals
                key_stash_file = {{directory}}/stash
                acl_file = {{directory}}/acl
              }

            """);
    }

    private async Task<bool> ListensAsync()
    {
        if (process!.HasExited) throw new InvalidOperationException($"krb5kdc ended with {process.ExitCode}");
        using var client = new TcpClient();
        try
        {
            await client.ConnectAsync("127.0.0.1", port);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private static string Root => System.Environment.GetEnvironmentVariable("KERBEROS_SERVER") is { Length: > 0 } given ? given : "/";

    private static string Libraries =>
        Directory.GetDirectories(Path.Combine(Root, "usr/lib"), "*-linux-gnu")
            .First(static directory => Directory.Exists(Path.Combine(directory, "krb5/plugins/kdb")));

    private async Task RunAsync(string program, params string[] arguments)
    {
        Printed result = await Product.RunProgramAsync(directory, "/usr/bin/env", Command(program, arguments));
        if (result.ExitCode != 0) throw new InvalidOperationException($"{program} ended with {result.ExitCode}: {result.Error}{result.Output}");
    }

    /// <summary>A program of the server, after what it needs in its environment.</summary>
    private string[] Command(string program, params string[] arguments) =>
        [$"KRB5_CONFIG={directory}/krb5.conf", $"KRB5_KDC_PROFILE={directory}/kdc.conf", $"LD_LIBRARY_PATH={Libraries}",
            Path.Combine(Root, "usr/sbin", program), .. arguments];
}
