using System.Diagnostics;
using System.Text.Json.Nodes;
using Npgsql;

namespace Patroni.Raft.Tests.Shared;

/// <summary>PgBouncer, which <c>./test</c> unpacks, with the file that the product ships; only addresses, names and places are put in.</summary>
internal sealed class PgBouncer : IAsyncDisposable
{
    /// <summary>The database that leads to the primary.</summary>
    public const string Database = "app";
    /// <summary>The database of another cluster.</summary>
    public const string Foreign = "elsewhere";
    public const string Admin = "patroni", AdminPassword = "of the console";
    private const string Shipped = "packaging/pgbouncer.ini";
    private readonly string address, consoleHost;
    private readonly Process process;

    private PgBouncer(Process process, string address, int port, string consoleHost) =>
        (this.process, this.address, Port, this.consoleHost) = (process, address, port, consoleHost);

    public int Port { get; }

    public string Host => $"{address}:{Port}";

    /// <summary>Starts one whose database is where <paramref name="primaryPort"/> leads; with a shared port, one of several processes.</summary>
    /// <remarks>The address is that of the pooler and of HAProxy. With TLS files, both sides require TLS.</remarks>
    public static async Task<PgBouncer> StartAsync(
        ICluster cluster, int primaryPort, int? sharedPort = null, string address = "127.0.0.1", TlsFiles? tls = null)
    {
        int own = Ports.Free(), port = sharedPort ?? own;
        string name = Path.Combine(cluster.Root, $"pgbouncer{own}"), users = $"{name}.txt";
        string sharing = sharedPort is null ? "" : $" {Directory.CreateDirectory(name).FullName}\nso_reuseport = 1\nstats_users = postgres";
        string text = Product.ReadShipped(Shipped);
        foreach ((string there, string here) in new[]
        {
            ("host=10.0.0.10 port=5000 dbname=app", $"host={address} port={primaryPort} dbname=postgres\n{Foreign} = host=127.0.0.1 port=1"),
            ("listen_addr = *", $"listen_addr = {address}\nunix_socket_dir ={sharing}"),
            ("listen_port = 6432", $"listen_port = {port}"), ("/etc/pgbouncer/userlist.txt", users),
        })
            text = text.Contains(there, StringComparison.Ordinal)
                ? text.Replace(there, here, StringComparison.Ordinal)
                : throw new InvalidDataException($"{Shipped} has no '{there}'");
        if (tls is not null)
        {
            text += $"client_tls_sslmode = require\nclient_tls_cert_file = {tls.Certificate}\nclient_tls_key_file = {tls.Key}\n"
                + $"server_tls_sslmode = verify-ca\nserver_tls_ca_file = {tls.Authority}\n";
        }
        await File.WriteAllTextAsync($"{name}.ini", text);
        await File.WriteAllTextAsync(users, $"\"{Admin}\" \"{AdminPassword}\"\n\"postgres\" \"{HarnessNode.SuperuserPassword}\"\n");
        Process process = Product.StartProgramLogged(cluster.Root, $"{name}.log", [.. Prefix(), "pgbouncer", $"{name}.ini"]);
        return new(process, address, port, sharedPort is null ? address : name);
    }

    /// <summary>The command prefix with which PgBouncer and its libraries are found.</summary>
    public static string[] Prefix()
    {
        string root = Environment.GetEnvironmentVariable("PGBOUNCER_SERVER") is { Length: > 0 } given ? given : "/";
        string libraries = Path.Combine(root, "usr/lib/x86_64-linux-gnu");
        string? path = Environment.GetEnvironmentVariable("PATH");
        return ["env", $"LD_LIBRARY_PATH={libraries}", $"PATH={Path.Combine(root, "usr/sbin")}:{path}"];
    }

    /// <summary>The section <c>pooler</c> of the nodes that know these poolers.</summary>
    public static JsonObject Section(params PgBouncer[] poolers) => new()
    {
        ["hosts"] = new JsonArray([.. poolers.Select(static one => JsonValue.Create(one.Host))]), ["username"] = Admin, ["password"] = AdminPassword,
        ["databases"] = new JsonArray(Database),
    };

    /// <summary>How an application connects.</summary>
    public string ConnectionString => new NpgsqlConnectionStringBuilder
    {
        Host = address, Port = Port, Username = "postgres", Password = HarnessNode.SuperuserPassword, Database = Database, Pooling = false,
        NoResetOnClose = true, Timeout = 10, CommandTimeout = 60,
    }.ConnectionString;

    /// <summary>Whether it begins nothing for the clients of a database.</summary>
    public async Task<bool> HoldsBackAsync(string database)
    {
        string[][] rows = [.. (await OrderAsync("SHOW DATABASES")).Split('\n').Select(static line => line.Split('|'))];
        return rows.Single(row => row[0] == database)[Array.IndexOf(rows[0], "paused")] == "1";
    }

    /// <summary>Whether the whole process is paused. Before version 1.19 only a refused PAUSE shows that.</summary>
    public async Task<bool> IsPausedAsWholeAsync() => (await Shell.RunAsync(Psql, Arguments("PAUSE", "RESUME"))).ExitCode == 1;

    /// <summary>Gives an order in its console.</summary>
    public Task<string> OrderAsync(string order) => Shell.MustAsync(Psql, Arguments(order));

    /// <summary>Waits until its console answers.</summary>
    public Task ListensAsync() =>
        Wait.UntilAsync($"the pooler {Host} to listen", async () => (await Shell.RunAsync(Psql, Arguments("SHOW VERSION"))).ExitCode == 0);

    private static string Psql => Path.Combine(Product.PostgresBinaries, "psql");

    private string[] Arguments(params string[] orders) =>
    [
        "-X", "-w", "-A", "-P", "footer=off", "-v", "ON_ERROR_STOP=1",
        "-d", $"host={consoleHost} port={Port} user={Admin} password='{AdminPassword}' dbname=pgbouncer", .. orders.Select(static order => $"--command={order}"),
    ];

    /// <summary>Waits until an application is served.</summary>
    public Task ServesAsync() => Wait.UntilAsync($"the pooler {Host} to lead to the primary", async () =>
    {
        try
        {
            await using var connection = new NpgsqlConnection(ConnectionString);
            await connection.OpenAsync();
            await using var command = new NpgsqlCommand("SELECT txid_current()", connection);
            return await command.ExecuteScalarAsync() is not null;
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException)
        {
            return false;
        }
    });

    public async ValueTask DisposeAsync()
    {
        if (!process.HasExited) process.Kill();
        await process.WaitForExitAsync();
        process.Dispose();
    }
}
