using System.Text;
using System.Text.Json.Nodes;
using Npgsql;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Gives every node its own two files for each password, and does to them what docs/security.md tells an operator to do.</summary>
internal sealed class SecretFiles(TestCluster cluster)
{
    /// <summary>Begins every password, so that one search finds them all.</summary>
    public const string Mark = "hunter2";

    public static readonly Dictionary<string, string> Roles = new()
    {
        ["superuser"] = "postgres", ["replication"] = TestCluster.ReplicationUser, ["rewind"] = "rewind_user",
    };

    public static readonly string[] Names = ["raft", "restapi", .. Roles.Keys];

    public static string Old(string name) => $"{Mark}-old-password-of-{name}";

    /// <summary>With characters that a password file must escape, and one that SCRAM normalizes.</summary>
    public static string New(string name) => $"{Mark}-new:\\ \u2168 of-{name}";

    /// <summary>Configures the nodes before their first start. Both files hold the old password.</summary>
    public void Configure(params IEnumerable<TestNode> nodes)
    {
        cluster.Document["raft"]!.AsObject().Remove("password");
        foreach (string role in Roles.Keys) cluster.Document["postgresql"]!["authentication"]![role]!.AsObject().Remove("password");
        foreach (TestNode node in nodes)
        {
            Directory.CreateDirectory(Path.Combine(node.Directory, "secrets"));
            JsonNode own = cluster.Document["nodes"]![node.Name]!;
            own["restapi"]!["authentication"] = new JsonObject { ["username"] = "admin" };
            if (!node.IsWitness) own["postgresql"]!["authentication"] = new JsonObject();
            foreach (string name in Names.Where(name => !node.IsWitness || !Roles.ContainsKey(name)))
            {
                JsonNode section = name switch
                {
                    "raft" => own["raft"]!,
                    "restapi" => own["restapi"]!["authentication"]!,
                    _ => own["postgresql"]!["authentication"]![name] = new JsonObject(),
                };
                (section["password_file"], section["second_password_file"]) = ($"{node.Name}/secrets/{name}", $"{node.Name}/secrets/{name}.second");
                Write(node, name, Old(name), Old(name));
            }
        }
        cluster.WriteFile();
    }

    public static void Write(TestNode node, string name, string password, string second)
    {
        File.WriteAllText(Path.Combine(node.Directory, "secrets", name), password + "\n");
        // As an editor on Windows saves it.
        File.WriteAllText(Path.Combine(node.Directory, "secrets", name + ".second"), second + "\r\n", Encoding.UTF8);
    }

    /// <summary>Writes the new passwords as the second ones.</summary>
    public static void AddNew(TestNode node)
    {
        foreach (string name in Names) Write(node, name, Old(name), New(name));
    }

    /// <summary>Sends a request with a password of the REST API.</summary>
    public static async Task<ApiAnswer> SendAsync(TestNode node, HttpMethod method, string path, string password, string json = "{}")
    {
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var request = new HttpRequestMessage(method, node.ApiUrl + path) { Content = new StringContent(json) };
        request.Headers.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"admin:{password}")));
        using HttpResponseMessage answer = await client.SendAsync(request);
        return new((int)answer.StatusCode, await answer.Content.ReadAsStringAsync());
    }

    public static Task<ApiAnswer> ReloadAsync(TestNode node, string password) => SendAsync(node, HttpMethod.Post, "/reload", password);

    /// <summary>Runs the command line with the cluster's file alone, in another directory than the agents'.</summary>
    public Task<Printed> CommandAsync(params string[] arguments) => Product.RunAsync(cluster.Nodes[0].Directory, ["-c", cluster.File, .. arguments]);

    /// <summary>Waits until <c>secrets</c> succeeds, and returns its output.</summary>
    public Task<string> AgreedAsync() => Wait.ForAsync("the members to have the same passwords",
        async () => await CommandAsync("secrets") is { ExitCode: 0 } said ? said.Output : null);

    /// <summary>Through the socket, which asks for no password.</summary>
    public async Task<object?> SqlAsync(TestNode node, string sql)
    {
        await using var connection = new NpgsqlConnection($"Host={cluster.Root};Port={node.PostgresPort};Username=postgres;Pooling=false");
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    public async Task AlterRolesAsync(TestNode primary)
    {
        foreach ((string name, string role) in Roles) await SqlAsync(primary, $"ALTER ROLE {role} PASSWORD '{New(name)}'");
    }
}
