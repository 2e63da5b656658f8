using Npgsql;

namespace Patroni.Raft.Postgres.Status;

/// <summary>What has kept a check from its result.</summary>
public enum VisitObstacle
{
    /// <summary>The time of the whole check ended before the database had its turn.</summary>
    NotReached,
    /// <summary>Another session has locked the database or one of its catalogs.</summary>
    Locked,
    /// <summary>The login or the query reached its time limit.</summary>
    TimedOut,
    /// <summary>max_connections is used up.</summary>
    NoConnections,
    /// <summary>pg_hba.conf or the password keeps the agent out.</summary>
    Rejected,
    /// <summary>Any other error.</summary>
    Error,
}

/// <summary>Why a database was not checked.</summary>
/// <param name="Obstacle">The kind of the cause.</param>
/// <param name="Error">The exception; null if no login was tried.</param>
public sealed record VisitFailure(VisitObstacle Obstacle, Exception? Error = null)
{
    /// <summary>Whether the failure says nothing about the database, so that a later check can succeed without a repair.</summary>
    public bool IsUnfinished => Obstacle is not (VisitObstacle.Rejected or VisitObstacle.Error);

    /// <summary>The cause, to follow "because".</summary>
    public string Cause => Obstacle switch
    {
        VisitObstacle.NotReached => "the time of the check had ended",
        VisitObstacle.Locked => "another session holds a lock on the database or on one of its catalogs",
        VisitObstacle.TimedOut => "PostgreSQL did not answer in time",
        VisitObstacle.NoConnections => "max_connections is used up",
        _ => $"the login or the query failed ({ErrorText.Of(Error!)})",
    };

    /// <summary>What lets the next check succeed.</summary>
    public string NextStep => Obstacle switch
    {
        VisitObstacle.Locked => "wait for the end of that statement, which pg_locks and pg_stat_activity show",
        VisitObstacle.NotReached or VisitObstacle.TimedOut => "check the load of PostgreSQL, and the waits in pg_locks",
        VisitObstacle.NoConnections => "close connections, or raise max_connections",
        VisitObstacle.Rejected => "make sure that pg_hba admits the superuser from this host to every database",
        _ => "check the PostgreSQL log",
    };

    /// <summary>Classifies the error of a login or a query.</summary>
    public static VisitFailure Of(Exception error) => new(error switch
    {
        PostgresException { SqlState: PostgresErrorCodes.LockNotAvailable } => VisitObstacle.Locked,
        PostgresException { SqlState: PostgresErrorCodes.TooManyConnections } => VisitObstacle.NoConnections,
        PostgresException { SqlState: ['2', '8', ..] } => VisitObstacle.Rejected,
        PostgresException { SqlState: PostgresErrorCodes.QueryCanceled } or TimeoutException or OperationCanceledException
            or NpgsqlException { InnerException: TimeoutException } => VisitObstacle.TimedOut,
        _ => VisitObstacle.Error,
    }, error);

    /// <summary>The whole message, for a subject in the singular.</summary>
    public string Describe(string subject) => $"{subject} was not checked, because {Cause}; {NextStep}";
}
