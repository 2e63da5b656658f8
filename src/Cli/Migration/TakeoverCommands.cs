using System.Text.RegularExpressions;

namespace Patroni.Raft.Cli.Migration;

/// <summary>The commands that replace Patroni on one machine. Pure.</summary>
internal static partial class TakeoverCommands
{
    /// <param name="patroni">Patroni's unit, or null if it is unknown.</param>
    /// <param name="agent">The unit that reads the new file, or null if there is none.</param>
    /// <param name="file">The full path of the new file.</param>
    public static string Render(PatroniUnit? patroni, string? agent, string file) => $"""
        Commands for this machine. Pause Patroni first, and run each step as root on every node before the next step
          # 1. Stop Patroni. PostgreSQL keeps running.
          {(patroni is null
              ? "# No systemd unit names Patroni's file. Stop Patroni, and keep it from starting at boot."
              : $"systemctl disable --now {Quote(patroni.Name)}")}
          # 2. Start the agent.
          {(agent is null
              ? $"# Have a service manager run this as postgres: patroni-raft run {Quote(file)}"
              : $"systemctl enable --now {Quote(agent)}")}
          # 3. Retire PostgreSQL's own systemd unit.
          patroni-raft migrate --retire-unit {Quote(file)}

        """;

    private static string Quote(string word) => PlainWord().IsMatch(word) ? word : $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    [GeneratedRegex(@"^[\w@./:-]+\z")]
    private static partial Regex PlainWord();
}
