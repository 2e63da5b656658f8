using System.Text.Json;
using System.Text.Json.Serialization;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The files of managed TLS. They are below <c>raft.data_dir</c>, which the agent may write and no clone or backup copies.</summary>
public sealed record TlsDirectory(string RaftDirectory)
{
    /// <summary>The name of the subdirectory.</summary>
    public const string Name = "tls";

    /// <summary>The full path.</summary>
    public string Location => Path.Combine(RaftDirectory, Name);

    /// <summary>The certificates of the trusted CAs.</summary>
    public string RootsFile => Path.Combine(Location, "ca.crt");

    /// <summary>The node's certificate and key.</summary>
    public string CertificateFile => Path.Combine(Location, ManagedCertificate.FileName);

    /// <summary>The <see cref="TlsState"/>.</summary>
    public string StateFile => Path.Combine(Location, "state.json");

    /// <summary>The stored state. Null if it is missing, unreadable or damaged.</summary>
    public TlsState? Read()
    {
        try
        {
            return File.Exists(StateFile) ? JsonSerializer.Deserialize(DurableFile.TryRead(StateFile) ?? "", TlsStateJson.Default.TlsState) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Writes the files that differ. The state is last, so that it never appears without a certificate.</summary>
    /// <exception cref="IOException">A file cannot be written.</exception>
    public void Write(TlsState state, string certificate)
    {
        if (!Directory.Exists(Location))
        {
            const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
            Directory.CreateDirectory(RaftDirectory, Private);
            Directory.CreateDirectory(Location, Private);
            DurableFile.FsyncDirectory(RaftDirectory);
        }

        DurableFile.WriteIfChanged(RootsFile, state.Roots());
        DurableFile.WriteIfChanged(CertificateFile, certificate);
        DurableFile.WriteIfChanged(StateFile, JsonSerializer.Serialize(state, TlsStateJson.Default.TlsState));
    }

    /// <summary>Takes back permissions that a recursive chmod has given. PostgreSQL does not start with a key that others can read.</summary>
    /// <returns>Whether the permissions were wrong.</returns>
    public bool RestrictKeys()
    {
        const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        if ((File.GetUnixFileMode(CertificateFile) & ~Private) == 0) return false;
        File.SetUnixFileMode(StateFile, Private);
        File.SetUnixFileMode(CertificateFile, Private);
        return true;
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, UseStringEnumConverter = true,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(TlsState))]
internal sealed partial class TlsStateJson : JsonSerializerContext;
