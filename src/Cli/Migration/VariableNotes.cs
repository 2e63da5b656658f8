using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Migration;

/// <summary>
/// Settings that Patroni has from environment variables, passwords above all. Its file lacks them, and this product's agent runs in another unit, which has
/// other variables: without them it would take the cluster over and could not log in. Pure.
/// </summary>
public static class VariableNotes
{
    private static readonly string[] Users = ["superuser", "replication", "rewind"];

    /// <summary>What is to be done about them, one sentence each.</summary>
    /// <param name="file">Patroni's file.</param>
    /// <param name="variables">The variables by which it was judged.</param>
    public static IEnumerable<string> Of(SettingMap file, IReadOnlyDictionary<string, string> variables)
    {
        // Those of the section raft are in the new file.
        string[] known = [.. variables.Where(static variable => variable.Value.Length > 0
                && EnvironmentVariables.Known.TryGetValue(variable.Key, out string? path) && !path.StartsWith("raft.", StringComparison.Ordinal))
            .Select(static variable => variable.Key).Order(StringComparer.Ordinal)];
        if (known.Length > 0)
            yield return $"The new file lacks the settings from these environment variables: {string.Join(", ", known)}. "
                + "Add the settings to the file, or set the variables in the agent's systemd unit.";

        foreach (string user in Users)
        {
            string variable = $"PATRONI_{user.ToUpperInvariant()}_PASSWORD";
            if (file.Find($"postgresql.authentication.{user}") is SettingMap login && login["password"] is null && login["sslcert"] is null
                && !known.Contains(variable))
            {
                yield return $"postgresql.authentication.{user} has no password. "
                    + $"If Patroni reads the password from {variable}, set this variable for the agent too.";
            }
        }
    }
}
