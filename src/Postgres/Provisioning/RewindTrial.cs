using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Runs the checks that precede a rewind while the local server keeps running. Changes nothing.</summary>
public static class RewindTrial
{
    /// <summary>The obstacle of a server that does not log the changes which pg_rewind needs.</summary>
    public const string NoHints = "data checksums and wal_log_hints are off; turn wal_log_hints on and restart";

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    /// <summary>The statement that gives a role the privileges which pg_rewind needs.</summary>
    public static string GrantTo(string role) =>
        $"GRANT EXECUTE ON FUNCTION {string.Join(", ", Users.RewindFunctions)} TO {Users.Identifier(role)};";

    /// <summary>Why pg_rewind cannot run, with the remedy; or null.</summary>
    public static string? WhyNoProgram(PostgresSettings settings) =>
        Rewinder.WhyNoProgram(settings) is { } missing ? $"{missing}; install the PostgreSQL server package again" : null;

    /// <summary>The obstacle with its remedy, or null. Without a source, only the local conditions are checked.</summary>
    public static async Task<string?> FindObstacleAsync(PostgresSettings settings, PostgresAddress? source, CancellationToken cancellation)
    {
        if (!settings.UsePgRewind) return "use_pg_rewind is off; turn it on with 'patroni-raft edit-config', or in the node's file if it is set there";
        if (WhyNoProgram(settings) is { } missing) return missing;
        (ControlData? control, string? unread) = await DataDirectory.ReadControlDataAsync(settings, cancellation);
        if (control is null) return unread;
        if (!control.AllowsRewind) return NoHints;
        if (source is not { } address) return null;
        (LeaderInspection? inspected, string? error) = await LeaderInspection.ReadAsync(address, settings, Limit, cancellation);
        if (inspected is null) return $"{error}; check the password and the pg_hba rule of user {settings.RewindCredentials.Username}";
        if (DataFormat.Of(control).DifferenceFrom(inspected.Format, "that member") is { } difference)
            return $"{difference}; see {DataFormat.Procedure}";
        if (inspected.MissingPrivileges is { } privileges) return privileges;

        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(Limit);
        try
        {
            return (await RewindChecks.RunAsync(address, settings, [], null, static _ => { }, limit.Token)).Obstacle;
        }
        catch (Exception unfinished) when (unfinished is OperationCanceledException or FileNotFoundException or DirectoryNotFoundException)
        {
            // Neither a very large directory nor a file that the running server has removed is an obstacle.
            return null;
        }
    }
}
