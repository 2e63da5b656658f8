using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>Finds values from <c>ALTER SYSTEM</c> that PostgreSQL accepts, but that would make this member a bad primary.</summary>
public static class OverrideRehearsal
{
    /// <summary>Reads the file, so that a value counts before any reload.</summary>
    public static IEnumerable<RehearsalFailure> Run(PostgresSettings settings, bool isSynchronous) =>
        from altered in UserFileTrial.ValuesIn(DurableFile.TryRead(Path.Combine(settings.DataDir, "postgresql.auto.conf")) ?? "")
        where altered.Value != settings.In(isReplica: false).Parameters.GetValueOrDefault(altered.Key)
        let harm = HarmOf(altered.Key.ToLowerInvariant(), altered.Value.ToLowerInvariant(), settings, isSynchronous)
        where harm is not null
        select new RehearsalFailure(ProblemCodes.Overridden, $"ALTER SYSTEM has set {altered.Key}, so as the primary this member "
            + $"would {harm}; on this member, run ALTER SYSTEM RESET {altered.Key} and SELECT pg_reload_conf()");

    /// <summary>A repository gets no WAL without <c>archive_mode</c>, whichever file or command has turned it off.</summary>
    public static RehearsalFailure? OfArchiveMode(PostgresSettings settings, ServerFacts server) =>
        settings.Repository is null || server.NextStart["archive_mode"] != "off" ? null
        : new(ProblemCodes.Overridden, "archive_mode is set to off, so as the primary this member would not archive WAL into the "
            + "backup repository; turn it on where 'patroni-raft show-config --effective' shows it, and restart PostgreSQL");

    /// <summary>Finds a read-only default in any layer of the settings that would be in effect on the primary.</summary>
    public static RehearsalFailure? OfReadOnly(PostgresSettings settings)
    {
        const string Name = "default_transaction_read_only";
        string? configured = settings.In(isReplica: false).Parameters.GetValueOrDefault(Name);
        if (ServerLayers.Find(settings, Name, configured) is not { } found || ParameterValue.ParseBool(found.Value) != true)
            return null;
        string advice = found.Layer switch
        {
            ServerLayer.AlterSystem => $"on this member, run ALTER SYSTEM RESET {Name} and SELECT pg_reload_conf()",
            ServerLayer.OwnFile => $"remove it from {new UserFiles(settings).Own}, and reload",
            _ => "move it to postgresql.parameters_replica, and reload",
        };
        return new(ProblemCodes.ReadOnly, $"{Name} is on, so as the primary this member would reject writes; {advice}");
    }

    private static string? HarmOf(string name, string value, PostgresSettings settings, bool isSynchronous) =>
        (name, ParameterValue.ParseBool(value)) switch
        {
            ("default_transaction_read_only", true) => "reject writes",
            ("synchronous_commit", var isOn) when isSynchronous && (isOn == false || value == "local") =>
                "acknowledge commits that a failover can lose",
            ("ssl", false) when settings.Replication.SslMode is "require" or "verify-ca" or "verify-full" => "reject its standbys",
            ("archive_library", _) when value.Length == 0 => null,
            ("archive_mode", false) or ("archive_command" or "archive_library", _) when settings.Repository is not null =>
                "not archive WAL into the backup repository",
            _ => null,
        };
}
