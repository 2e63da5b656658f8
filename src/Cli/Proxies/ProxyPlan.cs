using System.Text.Json;
using System.Text.Json.Serialization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Linux;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>The choices of <c>proxy setup</c>. They are stored, so that the command can be repeated without arguments.</summary>
/// <param name="Address">The address under which the members reach this host.</param>
/// <param name="Port">HAProxy's port for the primary.</param>
/// <param name="ReplicaPort">HAProxy's port for the replicas.</param>
/// <param name="StatusPort">HAProxy's port for health checks.</param>
/// <param name="PoolerPort">The port of PgBouncer, or 0.</param>
/// <param name="OwnRoots">The CAs of the operator's own certificates, as PEM.</param>
/// <param name="Token">The password of this proxy, in the form of a join token. Empty on a member.</param>
/// <param name="Members">The REST APIs of the members.</param>
internal sealed record ProxyPlan(
    string Address = "", int Port = 5000, int ReplicaPort = 5001, int StatusPort = 7000, int PoolerPort = 0,
    string OwnRoots = "", string Token = "", IReadOnlyList<Uri>? Members = null)
{
    public const string Suffix = ".proxy.json";
    public const int DefaultPoolerPort = 6432;

    /// <summary>Whether the replicas' port leads to the primary while no replica takes new sessions.</summary>
    public bool FallsBack { get; init; }

    /// <summary>Whether all connections of a client host, and so its encrypted cancel requests, reach the same replica.</summary>
    public bool BalancesBySource { get; init; }

    /// <summary>The version of PgBouncer at the last setup.</summary>
    public Version? PoolerVersion { get; init; }

    /// <summary>The passwords of this proxy in the form of join tokens: two during a change of the Raft password.</summary>
    public IReadOnlyList<string>? Tokens { get; init; }

    /// <summary>The <see cref="PooledServer.DatabasesDigest"/> of the last registration.</summary>
    public string? DatabasesDigest { get; init; }

    /// <summary>Whether the cluster had managed TLS at the last registration.</summary>
    public bool HasManagedTls { get; init; }

    /// <summary>The stored plans in a directory of <c>--directory</c>, or else in the usual one.</summary>
    public static string[] FilesIn(string? directory) =>
        Directory.Exists(directory ??= ProxyProgram.Haproxy.Directory) ? Directory.GetFiles(directory, "*" + Suffix) : [];

    /// <summary>Null if the file is missing or damaged.</summary>
    public static ProxyPlan? Load(string path)
    {
        try
        {
            return DurableFile.TryRead(path) is { } text ? JsonSerializer.Deserialize(text, ProxyJson.Default.ProxyPlan) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Whether <c>auth_dbname</c> and prepared statements work, which is from PgBouncer 1.21.</summary>
    public bool HasModernPooler() => PoolerVersion >= new Version(1, 21);

    public ProxyRequest Request(ProxyStep step) =>
        new(step, Address, Port, StatusPort, PoolerPort, InAllDatabases: !HasModernPooler()) { ReplicaPort = ReplicaPort };

    /// <summary>Version 0.5.0 stored only <see cref="Token"/>.</summary>
    public JoinToken[] ParseTokens() => [.. (Tokens ?? [Token]).Select(JoinToken.Parse).OfType<JoinToken>()];

    /// <summary>A description that also tells the cluster which passwords this proxy has.</summary>
    public ProxyRequest Report() =>
        Request(ProxyStep.Describe) with { Fingerprints = [.. ParseTokens().Select(static token => token.Fingerprint)] };

    public void Save(string path) => DurableFile.Write(path, JsonSerializer.Serialize(this, ProxyJson.Default.ProxyPlan));
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, RespectNullableAnnotations = true)]
[JsonSerializable(typeof(ProxyPlan))]
internal sealed partial class ProxyJson : JsonSerializerContext;
