using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Setup;

/// <summary>The systemd unit that runs this process.</summary>
/// <param name="Name">The name of the unit.</param>
/// <param name="StartsAtBoot">Whether the unit is enabled permanently.</param>
/// <param name="Restarts">Whether systemd restarts the unit after every kind of crash.</param>
public sealed record AgentUnit(string Name, bool StartsAtBoot, bool Restarts)
{
    /// <summary>Asks systemd. Returns null if no system unit supervises this process, or if systemd cannot be queried.</summary>
    public static async Task<AgentUnit?> FindAsync(CancellationToken cancellation)
    {
        if (ServerUnit.UnitOf("self") is not { } name) return null;
        ToolResult shown = await HostProgram.RunAsync("systemctl",
            ["show", "--property=MainPID,UnitFileState,WantedBy,Restart", "--", name], TimeSpan.FromSeconds(10), cancellation);
        return shown.IsSuccess ? Parse(name, shown.Output) : null;
    }

    internal static AgentUnit? Parse(string name, string shown)
    {
        string Value(string property) =>
            shown.Split('\n').Select(static line => line.Split('=', 2)).FirstOrDefault(pair => pair[0] == property)?[^1] ?? "";

        // An agent that another service, such as cron, has left in the background is in that service's control group.
        for (int process = Environment.ProcessId; process > 1; process = ProcFs.ReadStat(process)?.ParentPid ?? 0)
        {
            if (Value("MainPID") != $"{process}") continue;
            bool isWanted = Value("UnitFileState") is "static" or "generated" or "indirect" && Value("WantedBy").Length > 0;
            return new(name, Value("UnitFileState") == "enabled" || isWanted, Value("Restart") is "always" or "on-failure");
        }
        return null;
    }
}
