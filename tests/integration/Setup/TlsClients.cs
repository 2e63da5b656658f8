using System.Security.Cryptography.X509Certificates;
using System.Text;
using Patroni.Raft.Agent.Configuration;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>Clients that open a new connection for every request, and verify with the file from <c>tls show</c>.</summary>
internal static class TlsClients
{
    public static string RootsOf(SetupNode node) => Path.Combine(Path.GetDirectoryName(node.File)!, "ca.crt");

    public static string Verified(SetupNode node) => $"sslmode=verify-full sslrootcert={RootsOf(node)}";

    public static async Task<Printed> SaveRootsAsync(SetupCluster cluster, SetupNode node)
    {
        Printed shown = await cluster.MustAsync("tls", "show", "-c", node.File);
        await File.WriteAllTextAsync(RootsOf(node) + ".new", shown.Output);
        File.Move(RootsOf(node) + ".new", RootsOf(node), overwrite: true);
        return shown;
    }

    public static Task<Printed> PsqlAsync(SetupNode node, string options, string sql = "SELECT 1") => Shell.RunAsync($"{Product.PostgresBinaries}/psql",
        [$"host=127.0.0.1 port={node.Port} user=postgres password={node.Configuration.Postgresql!.Superuser.Password} {options}", "-XAtc", sql]);

    public static Task<int> ReloadAsync(SetupNode node, string scheme) => SendAsync(node, scheme, HttpMethod.Post, "/reload");

    public static async Task<bool> AnswersAsync(SetupNode node) => await SendAsync(node, "https", HttpMethod.Get, "/metrics") == 200;

    /// <summary>Writes to the primary, and requests the APIs of the given nodes, until the work ends. No attempt may fail.</summary>
    public static async Task UnderLoadAsync(SetupNode primary, string options, SetupNode[] apis, Func<Task> work)
    {
        Task working = work();
        await Task.WhenAll(working, LoadAsync());

        async Task LoadAsync()
        {
            using PeriodicTimer rate = new(TimeSpan.FromMilliseconds(100));
            do
            {
                Printed written = await PsqlAsync(primary, options, "CREATE TABLE IF NOT EXISTS load (id int); INSERT INTO load VALUES (1)");
                Assert.True(written.ExitCode == 0, written.Error);
                foreach (SetupNode node in apis) Assert.True(await AnswersAsync(node), $"HTTPS failed on {node.Name}");
            }
            while (!working.IsCompleted && await rate.WaitForNextTickAsync());
        }
    }

    /// <summary>The status of a request with the API's password, or 0 without a response.</summary>
    private static async Task<int> SendAsync(SetupNode node, string scheme, HttpMethod method, string path)
    {
        X509ChainPolicy trust = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        if (scheme == "https") trust.CustomTrustStore.ImportFromPemFile(RootsOf(node));
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false, SslOptions = { CertificateChainPolicy = trust, AllowTlsResume = false } });
        using HttpRequestMessage request = new(method, $"{scheme}://127.0.0.1:{node.ApiPort}{path}");
        BasicCredentials user = node.Configuration.RestApi.Authentication!;
        request.Headers.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user.Username}:{user.Password}")));
        try
        {
            using HttpResponseMessage response = await http.SendAsync(request);
            return (int)response.StatusCode;
        }
        catch (HttpRequestException)
        {
            return 0;
        }
    }
}
