using System.Text.RegularExpressions;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The parameters that PostgreSQL takes from a source with precedence over the agent's postgresql.conf.</summary>
public static partial class ParameterOverrides
{
    /// <summary>The names that ALTER SYSTEM has set. The agent removes the recovery parameters from there.</summary>
    public static IEnumerable<string> OfAlterSystem(string data) =>
        UserFileTrial.ValuesIn(DurableFile.TryRead(Path.Combine(data, "postgresql.auto.conf")) ?? "").Keys
            .Where(static name => !EnforcedParameters.Contains(name) && !PostgresqlConf.RecoveryParameters.Contains(name));

    /// <summary>The names on the command line of an adopted server that the agent has not restarted yet.</summary>
    public static IEnumerable<string> OfCommandLine(string data) =>
        OnCommandLine(DurableFile.TryRead(Path.Combine(data, "postmaster.opts")) ?? "")
            .Select(static option => option.Name).Where(static name => !EnforcedParameters.Contains(name));

    /// <summary>Parses the content of postmaster.opts.</summary>
    internal static IEnumerable<(string Name, string Value)> OnCommandLine(string options) =>
        Option().Matches(options).Select(static option => (option.Groups[1].Value.Replace('-', '_').ToLowerInvariant(), option.Groups[2].Value));

    [GeneratedRegex(""" "(?:--|-c" "|-c)([\w.-]+)=(.*?)"(?= "-|$)""")]
    private static partial Regex Option();
}
