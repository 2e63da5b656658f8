using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>A key of the dynamic configuration that has no effect on this node.</summary>
/// <param name="Key">The dotted path.</param>
/// <param name="Cause">The source that takes precedence, and the next step.</param>
public sealed record LocalOverride(string Key, string Cause)
{
    /// <summary>Reads the overrides of a node. The result contains no values.</summary>
    public static IEnumerable<LocalOverride> Of(LocalPostgres local)
    {
        static LocalOverride InFile(string key, string source) =>
            new($"postgresql.{key}", $"the node's file sets postgresql.{source}. Change or remove it there, and run 'patroni-raft reload CLUSTER'");
        static IEnumerable<string> Keys(SettingMap map) => map.Entries.Where(static entry => entry.Value is not SettingNull).Select(static entry => entry.Key);
        static IEnumerable<LocalOverride> InServer(IEnumerable<string> names, string cause) =>
            from name in names
            from section in PostgresqlSchema.Roles.Select(static role => $"parameters_{role}").Prepend("parameters")
            select new LocalOverride($"postgresql.{section}.{name}", cause);
        return
        [
            .. Keys(local.Document).Except(["parameters", "use_slots"]).Select(static key => InFile(key, key)),
            .. from section in Keys(local.Document)
               where section == "recovery_conf" || section.StartsWith("parameters", StringComparison.Ordinal)
               from name in Keys(local.Document.Section(section))
               where !EnforcedParameters.Contains(name) && !PostgresqlSchema.IsKeptWal(name)
               select InFile(name switch { "hba_file" => "pg_hba", "ident_file" => "pg_ident", _ => $"parameters.{name}" }, $"{section}.{name}"),
            .. InServer(ParameterOverrides.OfAlterSystem(local.DataDirectory), "ALTER SYSTEM has set it. Run ALTER SYSTEM RESET and pg_reload_conf() there"),
            .. InServer(ParameterOverrides.OfCommandLine(local.DataDirectory), "PostgreSQL has it on its command line. Run 'patroni-raft restart CLUSTER MEMBER'"),
        ];
    }
}
