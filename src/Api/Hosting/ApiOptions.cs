using System.Collections.Immutable;
using System.Net.Security;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Api.Hosting;

/// <summary>The <c>restapi</c> section as plain values.</summary>
public sealed record ApiOptions
{
    /// <summary>Host of <c>restapi.listen</c>: an address, a name, or <c>*</c> (also <c>0.0.0.0</c>, <c>::</c>) for every address.</summary>
    public required string Host { get; init; }
    /// <summary>Port of <c>restapi.listen</c>; 0 picks a free one.</summary>
    public required int Port { get; init; }
    /// <summary><c>restapi.authentication</c>, wanted from senders of unsafe requests; null asks for none.</summary>
    public ApiCredentials? Authentication { get; init; }
    /// <summary>Accepted beside <see cref="Authentication"/> while the credentials are changed.</summary>
    public ApiCredentials? SecondAuthentication { get; init; }
    /// <summary>HTTPS; null for plain HTTP.</summary>
    public ApiTls? Tls { get; init; }

    /// <summary>Without <see cref="Tls"/>, provides the certificate for HTTPS beside plain HTTP.</summary>
    public TlsManager? ManagedTls { get; init; }

    /// <summary><c>restapi.https_extra_headers</c> on a port that also serves plain HTTP.</summary>
    public ImmutableArray<KeyValuePair<string, string>> ManagedHttpsHeaders { get; init; } = [];
    /// <summary><c>restapi.allowlist</c>: addresses, names and networks that may send unsafe requests; empty allows all unless members are listed.</summary>
    public ImmutableArray<string> Allowlist { get; init; } = [];
    /// <summary><c>restapi.allowlist_include_members</c>: the members' API addresses may too, and with an empty list only they.</summary>
    public bool AllowlistIncludeMembers { get; init; }
    /// <summary><c>restapi.http_extra_headers</c>, and over HTTPS <c>https_extra_headers</c> after them.</summary>
    public ImmutableArray<KeyValuePair<string, string>> ExtraHeaders { get; init; } = [];
    /// <summary><c>restapi.server_tokens</c>: minimal, productonly or original.</summary>
    public string ServerTokens { get; init; } = "original";
    /// <summary>
    /// Whether the cluster has a secret (<c>raft.password</c>) from which node tokens are derived. Without it, node-to-node requests are
    /// taken from holders of a verified client certificate, and from this machine when <see cref="TrustsLoopback"/> says so.
    /// </summary>
    public bool HasClusterSecret { get; init; }
    /// <summary><c>restapi.trust_loopback</c>: without a secret, requests about the Raft group from this machine need no proof.</summary>
    public bool TrustsLoopback { get; init; }
    /// <summary><c>restapi.trust_local_users</c>: the <see cref="LocalWriters"/> need no credentials.</summary>
    public bool TrustsLocalUsers { get; init; }
    /// <summary>The ids of the users on this machine that may write if the section has no access rule.</summary>
    public ImmutableArray<uint> LocalWriters { get; init; } = [0, LocalClient.OwnUser];
    /// <summary><c>restapi.request_queue_size</c>: connections that wait to be accepted at most; null for the usual number.</summary>
    public int? RequestQueueSize { get; init; }

    /// <summary><c>restapi.listen_localhost</c>.</summary>
    public bool ListensOnLocalhost { get; init; }
    /// <summary>How many connections are held at once.</summary>
    public ConnectionLimits Connections { get; init; } = ConnectionLimits.For(long.MaxValue);
    /// <summary>How long a request may wait for the replicated log.</summary>
    public TimeSpan LogTimeout { get; init; } = TimeSpan.FromSeconds(10);
    /// <summary>The wall clock; only schedules are compared with it.</summary>
    public TimeProvider Clock { get; init; } = TimeProvider.System;
}

/// <summary>User name and password of basic authentication.</summary>
/// <param name="UserName">The user.</param>
/// <param name="Password">The password.</param>
public sealed record ApiCredentials(string UserName, string Password)
{
    /// <summary>Without the password.</summary>
    public override string ToString() => $"credentials of {UserName}";
}

/// <summary>HTTPS.</summary>
/// <param name="CertFile"><c>restapi.certfile</c>: PEM certificate, with its chain.</param>
/// <param name="KeyFile"><c>restapi.keyfile</c>; null when the key is in <paramref name="CertFile"/>.</param>
/// <param name="KeyFilePassword"><c>restapi.keyfile_password</c>.</param>
/// <param name="CaFile"><c>restapi.cafile</c>: authorities of client certificates.</param>
/// <param name="VerifyClient"><c>restapi.verify_client</c>.</param>
public sealed record ApiTls(string CertFile, string? KeyFile, string? KeyFilePassword, string? CaFile, ClientVerification VerifyClient)
{
    /// <summary><c>restapi.ciphers</c>; empty leaves the suites to the platform.</summary>
    public ImmutableArray<TlsCipherSuite> Ciphers { get; init; } = [];

    /// <summary>Without the password.</summary>
    public override string ToString() => $"TLS with {CertFile}";
}

/// <summary>Whether clients must show certificates.</summary>
public enum ClientVerification
{
    /// <summary>They are not asked for.</summary>
    None,
    /// <summary>Unsafe requests need one.</summary>
    Optional,
    /// <summary>Every connection needs one.</summary>
    Required,
}

/// <summary>Why the API could not start.</summary>
public enum ApiStartFailure
{
    /// <summary>Another process uses the port.</summary>
    AddressInUse,
    /// <summary>This machine does not have the address, or may not use the port.</summary>
    AddressUnusable,
    /// <summary>A certificate, key or CA file cannot be used.</summary>
    CertificateUnusable,
    /// <summary>A setting cannot be used.</summary>
    Configuration,
}

/// <summary>A refusal to start, in one sentence for the operator that names the key.</summary>
public sealed class ApiStartException(ApiStartFailure failure, string message, Exception? cause = null) : Exception(message, cause)
{
    /// <summary>The kind of refusal.</summary>
    public ApiStartFailure Failure { get; } = failure;
}
