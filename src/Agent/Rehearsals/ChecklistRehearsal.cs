using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Rehearsals;

/// <summary>Runs <c>doctor</c>'s checks of the server, and gives a code to each finding that endangers a failover or a restore.</summary>
internal static class ChecklistRehearsal
{
    public static IEnumerable<RehearsalFailure?> Run(PostgresSettings settings, ServerInventory server)
    {
        var installed = new Installation(Path.GetDirectoryName(settings.Binary("postgres")) ?? "", server.Version / 10_000, 0);
        // With its own search path, the server may find extensions in places that the check does not know.
        bool knowsExtensions = server.Settings.GetValueOrDefault("extension_control_path") is null or "$system";
        foreach (Finding finding in InstallationChecks.Run(installed, server).Concat(NodeChecklist.OfServer(server)))
        {
            yield return (finding.Check, finding.Status) switch
            {
                ("extensions", Finding.Failed) when knowsExtensions =>
                    new(ProblemCodes.Installation, $"queries would fail on this member; {finding.Message}"),
                // The C library remembers a missing locale for the life of a process.
                ("locales", Finding.Failed) =>
                    new(ProblemCodes.Installation, $"logins would fail on this member; {finding.Message}. Then restart the agent"),
                ("checksums", _) when server.DamagedDatabases is [_, ..] => new(ProblemCodes.DamagedPages,
                    $"{finding.Message}. If the pages are repaired already, run SELECT pg_stat_reset() in that database"),
                _ => null,
            };
        }
        foreach ((string code, string message) in NodeChecklist.OfDurability(server)) yield return new(code, message);
        if (settings.UsePgRewind && server.Settings["data_checksums"] == "off" && server.Settings["wal_log_hints"] == "off")
            yield return new(ProblemCodes.RewindUnusable, $"pg_rewind would fail on this member, because {RewindTrial.NoHints}");
    }
}
