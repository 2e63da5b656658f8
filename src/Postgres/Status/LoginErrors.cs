using Npgsql;

namespace Patroni.Raft.Postgres.Status;

/// <summary>What the error at the end of a login says about the server.</summary>
public static class LoginErrors
{
    /// <summary>Whether it is an internal error (class XX) or a system error (class 58).</summary>
    public static bool IsBreakage(string sqlState) => sqlState is ['X', 'X', ..] or ['5', '8', ..];

    /// <summary>
    /// Whether the error comes from the code for dynamic shared memory, which a restart creates anew. The causes of
    /// other errors, such as a damaged catalog or a missing library, are on disk, and survive a restart.
    /// </summary>
    internal static bool IsCuredByRestart(PostgresException error) =>
        error.File is "dsm_impl.c" or "dsm.c" or "dsa.c" or "dshash.c";

    /// <summary>
    /// Whether a preloaded library can be the cause. A library raises any error that it likes, but only after the
    /// server has accepted the connection (classes 08, 53 and 57), the user (28) and the database (3D).
    /// </summary>
    internal static bool MayComeFromLibrary(PostgresException error) =>
        error.SqlState[..2] is not ("08" or "53" or "57" or "28" or "3D") && !IsCuredByRestart(error);
}
