using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Rehearsals;

/// <summary>
/// Compares the installed programs with the running server. It starts <c>postgres --version</c> only after that file has
/// changed. One round runs at a time.
/// </summary>
internal sealed class ProgramRehearsal
{
    private (string Path, DateTime Changed, Installation? Installed) known = ("", default, null);

    /// <param name="settings">The instance.</param>
    /// <param name="running">The server's <c>server_version_num</c>.</param>
    /// <param name="cancellation">Ends the round.</param>
    public async Task<IEnumerable<RehearsalFailure?>> RunAsync(PostgresSettings settings, int running, CancellationToken cancellation)
    {
        (int major, int minor) = Math.DivRem(running, 10_000);
        PgWrapper.Of(settings)?.PointAt(major);

        string path = settings.Binary("postgres");
        DateTime changed = File.GetLastWriteTimeUtc(path);
        if (known.Installed is null || (known.Path, known.Changed) != (path, changed))
            known = (path, changed, await Installation.ReadAsync(Path.GetDirectoryName(path) ?? "", cancellation));
        if (known.Installed is not { } installed || installed.Major != major || installed.Minor <= minor) return [];
        string version = $"{major}.{installed.Minor}";
        return
        [
            new(ProblemCodes.OldBinaries, $"PostgreSQL {version} is installed, but {major}.{minor} still runs; install it on all "
                + $"members, and run 'patroni-raft restart --rolling --pg-version {version}'"),
        ];
    }
}
