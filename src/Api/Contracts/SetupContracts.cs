using System.Text.Json.Serialization;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Api.Contracts;

/// <summary><c>POST /raft/tokens</c>. The client creates the secret, so that it never crosses the network.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record TokenRequest(
    [Doc("SHA-256 of the token's secret, in hexadecimal.")] string Hash,
    [Doc("Validity in seconds.")] int Seconds,
    [Doc("The number of nodes that may join.")] int Uses) : IApiRequest;

/// <summary><c>GET /raft/keys/FINGERPRINT</c>.</summary>
public sealed record GroupKeyResponse([Doc("SubjectPublicKeyInfo in Base64.")] string PublicKey);

/// <summary><c>POST /raft/enrollment</c>. The message is an encrypted <see cref="Enrollment"/>.</summary>
public sealed record EnrollmentRequest(
    [Doc("The fingerprint from the token.")] string Fingerprint,
    [Doc("The client's temporary public key.")] string PublicKey,
    [Doc("The encrypted request, in Base64.")] string Message) : IApiRequest;

/// <summary>The response to <see cref="EnrollmentRequest"/>: an encrypted <see cref="EnrollmentResult"/>.</summary>
public sealed record EnrollmentResponse([Doc("The encrypted response, in Base64.")] string Message);

/// <summary>A request of a joining machine. It asks for an inspection, or spends a use of the token for the settings.</summary>
/// <param name="Secret">The token's secret.</param>
/// <param name="Claim">A random value that stays the same when the join is repeated.</param>
/// <param name="Inspection">The inspection to run. Null asks for the settings.</param>
/// <param name="Name">The name of the new node.</param>
/// <param name="Witness">Whether the new node is a witness.</param>
/// <param name="Proxy">The request of <c>proxy setup</c>, which gets no secret of the cluster.</param>
public sealed record Enrollment(
    string Secret, string Claim, InspectionRequest? Inspection = null, string Name = "", bool Witness = false, ProxyRequest? Proxy = null);

/// <summary>The answer to an <see cref="Enrollment"/>.</summary>
public sealed record EnrollmentResult(InspectionResponse? Inspection = null, SettingMap? Settings = null, ProxyReply? Proxy = null);

/// <summary><c>POST /raft/inspection</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
public sealed record InspectionRequest(
    [Doc("Addresses, as host:port, to which the node tries a TCP connection.")] IReadOnlyList<string>? Probes = null,
    [Doc("Also query PostgreSQL and check the machine.")] bool Full = false,
    [Doc("Also list the clients of PostgreSQL that are connected without TLS.")] bool? PlainClients = null,
    [Doc("Also read the facts that 'harden' needs. A full inspection always does.")] bool? Profile = null) : IApiRequest;

/// <summary>A node's view of the cluster and of its own machine.</summary>
public sealed record InspectionResponse(
    string Name,
    [Doc("Version of patroni-raft.")] string Version,
    [Doc("The processor architecture.")] string Architecture,
    [Doc("The node's clock when the request arrived.")] long UnixMs,
    IReadOnlyList<NodeAddresses> Members,
    [Doc("The cause for each probe that failed.")] IReadOnlyDictionary<string, string> Unreachable,
    IReadOnlyList<Finding> Findings,
    string? Leader = null,
    string? DatabaseSystemIdentifier = null,
    [Doc("Absent unless PostgreSQL was queried.")] ServerInventory? Server = null,
    [Doc("What the node's settings need from a machine that joins.")] MachineNeeds? Needs = null,
    [Doc("The clients that are connected without TLS. Absent unless PostgreSQL was asked, and answered.")]
    IReadOnlyList<string>? PlainClients = null,
    [Doc("The facts for a comparison with the profile of init. Absent unless they were asked for, and could be read.")]
    ProfileFacts? Profile = null);

/// <summary>A registered node and its addresses.</summary>
public sealed record NodeAddresses(
    string Name,
    string RaftAddress,
    string ApiUrl,
    bool Witness,
    bool Voter,
    [Doc("host:port of PostgreSQL; absent unless it is running.")] string? PostgresAddress = null,
    [Doc("Whether the node is still registered, although force-new-cluster left it out of the Raft group.")] bool LeftBehind = false);

/// <summary><c>GET /config/overrides</c>.</summary>
public sealed record OverridesResponse(
    IReadOnlyList<LocalOverride> Overrides,
    [Doc("shared_preload_libraries from auto_tune or the base file, which a configured value replaces.")]
    string? BaseLibraries = null);
