using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The notices about a node's file.</summary>
public static partial class LocalNotices
{
    /// <summary>A notice for each setting that is accepted without effect, and for each password that needs quotes.</summary>
    public static IEnumerable<string> Of(SettingSchema schema, SettingMap document)
    {
        // The rules of the dynamic configuration have their own notices.
        foreach (var notice in SettingNotices.WithoutEffect(schema, document).Where(static notice => !IsAboutFirstConfiguration(notice)))
        {
            yield return notice;
        }

        foreach (var entry in document.Section("postgresql.parameters").Entries)
        {
            var name = entry.Key.ToLowerInvariant();
            if (PostgresqlSchema.AgentParameters.Contains(name))
            {
                yield return $"postgresql.parameters.{entry.Key} is set by the agent; the local value is ignored";
            }
            else if (PostgresqlSchema.IsKeptWal(name))
            {
                yield return $"postgresql.parameters.{entry.Key} applies to this node only while the dynamic configuration sets neither wal_keep_size nor wal_keep_segments";
            }
            else if (PostgresqlSchema.ControlledParameters.Any(p => p.Key == name))
            {
                yield return $"postgresql.parameters.{entry.Key} must be equal on all nodes: set it in the dynamic configuration; the local value is ignored";
            }
        }

        foreach (var notice in PostgresqlSchema.RoleNotices(document.Section("postgresql"))
            .Concat(PostgresqlSchema.RecoveryNotices(document.Section("postgresql"))))
        {
            yield return notice;
        }

        if (document.Find("postgresql.use_slots") is not null)
        {
            yield return "postgresql.use_slots must be equal on all nodes: set it in the dynamic configuration; the local value is ignored";
        }
    }

    /// <summary>
    /// Whether a notice concerns <c>bootstrap.dcs</c>, or the patroni.dynamic.json that the first start has found. Neither
    /// says anything about a cluster that exists.
    /// </summary>
    public static bool IsAboutFirstConfiguration(string notice) => FirstConfiguration().IsMatch(notice);

    // A notice begins with the path of its setting, or with a place and that path.
    [GeneratedRegex(@"(^|: )bootstrap\.dcs[.:]|/patroni\.dynamic\.json: ")]
    private static partial Regex FirstConfiguration();
}
