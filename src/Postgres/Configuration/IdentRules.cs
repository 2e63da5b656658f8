using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// Reads lines of pg_ident.conf as PostgreSQL does (manual, "User Name Maps"). With one that it cannot read a running server keeps the maps that it has; one
/// that starts has none, and everybody who logs in by a map is locked out.
/// </summary>
internal static class IdentRules
{
    /// <summary>What is wrong with the first line that cannot be read, or null.</summary>
    internal static string? WhyRefused(IEnumerable<string> lines)
    {
        foreach ((string text, List<ImmutableArray<HbaRules.Token>> fields) in HbaRules.Split(lines))
        {
            string? wrong = fields[0][0].Text is "include" or "include_if_exists" or "include_dir" ? null
                : fields.Count < 3 ? "a line needs a map name, a system user and a database user"
                : fields.Take(3).Any(static field => field.Length > 1) ? "a field contains more than one name"
                : null;
            if (wrong is not null) return $"PostgreSQL cannot read the line '{SettingMask.OfRule(text)}': {wrong}";
        }
        return null;
    }
}
