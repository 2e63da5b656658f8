using System.Globalization;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>The sessions of one job in the running server. A client is idle while its session runs a long statement.</summary>
internal sealed class ToolSessions(PostgresSettings settings)
{
    /// <summary>Each search is a login, so most calls look at the known sessions only.</summary>
    private const int CallsPerSearch = 5;
    private readonly Lock gate = new();
    private Dictionary<int, ProcessActivity> activities = [];
    private int calls;

    /// <summary>The <c>application_name</c> that the job must use.</summary>
    public string Name { get; } = $"Patroni.Raft upgrade {Guid.NewGuid():N}";

    /// <summary>Whether a session has computed, read or written since the last call.</summary>
    public bool AreWorking()
    {
        lock (gate)
        {
            if (activities.Values.Any(static activity => activity.HasAdvanced())) return true;
            if (calls++ % CallsPerSearch != 0) return false;
            activities = OldCluster.QueryAsync(settings, Select("pid"), CancellationToken.None).GetAwaiter().GetResult()
                .Select(static row => int.Parse(row[0], CultureInfo.InvariantCulture))
                .ToDictionary(static pid => pid, pid => activities.GetValueOrDefault(pid) ?? new(pid, isServer: false));
            return false;
        }
    }

    /// <summary>Ends the sessions. A session that waits does not notice that its client has gone, and keeps its locks.</summary>
    public Task TerminateAsync(CancellationToken cancellation) =>
        OldCluster.QueryAsync(settings, Select("pg_terminate_backend(pid)"), makesChanges: true, cancellation);

    private string Select(string value) =>
        $"SELECT {value}::text FROM pg_stat_activity WHERE application_name = '{Name}' AND usename = session_user";
}
