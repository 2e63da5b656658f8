using Npgsql;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>A login failed because of a certificate, a key or the TLS options. Another attempt would fail too.</summary>
internal sealed class TlsLoginException(string message) : NpgsqlException(message);
