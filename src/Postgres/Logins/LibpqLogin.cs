using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using Npgsql;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>Makes Npgsql treat passwords and TLS options as libpq does.</summary>
internal static class LibpqLogin
{
    /// <summary>Makes one attempt to connect, with a connection string and a callback for the TLS handshake.</summary>
    internal delegate Task<T> Attempt<T>(string connectionString, Action<SslClientAuthenticationOptions> configureTls);

    /// <summary>Logs in.</summary>
    /// <param name="connectionString">The options that Npgsql knows.</param>
    /// <param name="libpq">The user's libpq options.</param>
    /// <param name="attempt">Connects.</param>
    public static async Task<T> OpenAsync<T>(string connectionString, IReadOnlyDictionary<string, string> libpq, Attempt<T> attempt)
    {
        NpgsqlConnectionStringBuilder options = new(connectionString);
        ServerVerification verification = new(options.SslMode, libpq);
        // Npgsql builds the chain of a client certificate before it lets us configure the handshake.
        if (verification.HasClientCertificate) SystemCertificates.Include();
        bool isTlsOffered = false;
        // Npgsql allows a validation callback only if it verifies nothing itself.
        if (options.SslMode > SslMode.Require) options.SslMode = SslMode.Require;
        options.RootCertificate = null;
        if (!File.Exists(options.SslCertificate)) options.SslCertificate = null;
        // libpq ignores the password of a key that is not encrypted. Npgsql fails.
        if (options is { SslPassword: not null, SslKey: { } key }
            && DurableFile.TryRead(key)?.Contains("ENCRYPTED", StringComparison.Ordinal) == false)
            options.SslPassword = null;
        try
        {
            return await AuthenticateAsync(options, Connect);
        }
        // Npgsql repeats any failed login without TLS. If pg_hba.conf rejects that, it hides the cause, such as a server that was starting.
        catch (PostgresException refusal)
            when (options.SslMode == SslMode.Prefer && isTlsOffered && refusal.SqlState == PostgresErrorCodes.InvalidAuthorizationSpecification)
        {
            options.SslMode = SslMode.Require;
            try
            {
                return await AuthenticateAsync(options, Connect);
            }
            catch (Exception failure) when (IsTlsFailure(failure))
            {
                throw TlsError(failure);
            }
        }
        catch (Exception failure) when (options.SslMode == SslMode.Prefer && IsTlsFailure(failure))
        {
            options.SslMode = SslMode.Disable;
            try
            {
                return await AuthenticateAsync(options, Connect);
            }
            catch (PostgresException refusal) when (refusal.SqlState == PostgresErrorCodes.InvalidAuthorizationSpecification)
            {
                throw TlsError(failure);
            }
        }
        catch (Exception failure) when (IsTlsFailure(failure))
        {
            throw TlsError(failure);
        }

        Task<T> Connect(NpgsqlConnectionStringBuilder with) => attempt(with.ConnectionString, handshake =>
        {
            isTlsOffered = true;
            verification.Configure(handshake);
        });
    }

    /// <summary>One attempt to open an ordinary connection.</summary>
    public static async Task<NpgsqlConnection> ConnectAsync(
        NpgsqlDataSource source, Action<SslClientAuthenticationOptions> configureTls, CancellationToken cancellation)
    {
        NpgsqlConnection connection = source.CreateConnection();
        connection.SslClientAuthenticationOptionsCallback = configureTls;
        try
        {
            await connection.OpenAsync(cancellation);
            return connection;
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// SCRAM needs the normalized password and the other methods need the original, but Npgsql takes the password before
    /// it knows the method. Each form is offered to its own methods only, so the server never counts a wrong password.
    /// </summary>
    private static async Task<T> AuthenticateAsync<T>(
        NpgsqlConnectionStringBuilder options, Func<NpgsqlConnectionStringBuilder, Task<T>> connect)
    {
        string? normalized = options.Password is { } password ? SaslPrep.Of(password) : null;
        if (normalized == options.Password) return await connect(options);
        try
        {
            return await connect(new(options.ConnectionString) { Password = normalized, RequireAuth = "!MD5,!Password" });
        }
        // With sslmode prefer, Npgsql tries again without TLS, so the last error can be a refusal by pg_hba.conf.
        catch (NpgsqlException first) when (IsDeclined(first) || first.SqlState == PostgresErrorCodes.InvalidAuthorizationSpecification)
        {
            try
            {
                return await connect(new(options.ConnectionString) { RequireAuth = "!ScramSHA256" });
            }
            catch (NpgsqlException second) when (IsDeclined(second))
            {
                throw first;
            }
        }
    }

    // Npgsql itself ended the login: neither the server nor the network failed.
    private static bool IsDeclined(NpgsqlException error) => error is { SqlState: null, InnerException: null };

    // Errors in reading certificates and keys are not wrapped by Npgsql.
    private static bool IsTlsFailure(Exception error) =>
        error is CryptographicException or FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException
            or NpgsqlException { InnerException: AuthenticationException };

    private static TlsLoginException TlsError(Exception failure) =>
        new($"TLS failed: {ErrorText.Of(failure.GetBaseException())}");
}
