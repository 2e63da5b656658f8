namespace Patroni.Raft.Postgres.Logins;

/// <summary>
/// The time limit of the queries of a session. The limit begins after the login, which can be slow on a healthy server
/// because of LDAP, PAM or the distance, and has the limit <see cref="Login"/>.
/// </summary>
/// <param name="limit">How long the queries may take in total.</param>
/// <param name="cancellation">Ends the login and the queries.</param>
public sealed class QueryTimeout(TimeSpan limit, CancellationToken cancellation) : IDisposable
{
    /// <summary>The limit of every login to PostgreSQL or PgBouncer, in seconds.</summary>
    public const int LoginSeconds = 15;

    private readonly CancellationTokenSource source = CancellationTokenSource.CreateLinkedTokenSource(cancellation);

    /// <summary>The limit of every login to PostgreSQL or PgBouncer.</summary>
    public static TimeSpan Login { get; } = TimeSpan.FromSeconds(LoginSeconds);

    /// <summary>A local login that takes no longer than this is not even reported.</summary>
    public static TimeSpan SlowLogin { get; } = TimeSpan.FromSeconds(6);

    /// <summary>Cancelled at the limit.</summary>
    public CancellationToken Token => source.Token;

    /// <summary>Starts the limit anew, after the login or after progress.</summary>
    internal void Start() => source.CancelAfter(limit);

    /// <inheritdoc/>
    public void Dispose() => source.Dispose();
}
