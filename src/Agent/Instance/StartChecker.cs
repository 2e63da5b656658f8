using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Rehearsals;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Checks that a start gives the server that the agent meant: in its data directory, and as a standby if it was
/// started as one. Any other server is killed, and is not started again until something has changed.
/// </summary>
internal sealed class StartChecker(LocalInstance instance)
{
    private static readonly TimeSpan FenceLimit = TimeSpan.FromSeconds(10);
    private (string Inputs, string Reason)? wrong;

    /// <summary>Why PostgreSQL must not be started, or null.</summary>
    public string? WhyRefused() => instance.IsDirectoryReplaced
        ? StartFiles.WhenReplaced(instance.Settings)
        : DataDirectorySetting.WhyRefused(instance.Settings)
            ?? (wrong is { } known && known.Inputs == Inputs() ? known.Reason : null);

    /// <summary>Kills a server that has started wrongly, and returns the reason. Returns null for any other.</summary>
    public async Task<string?> FenceIfWrongAsync(StartProgress progress, LaunchMode mode, ControlData before)
    {
        string? fault = progress switch
        {
            StartProgress.Elsewhere other => $"it started in {other.DataDir} instead of {instance.Settings.DataDir}",
            StartProgress.Ready when mode == LaunchMode.Standby && await RunsAsPrimaryAsync(before) =>
                "it was started as a standby, but ran as a primary",
            _ => null,
        };
        if (fault is null) return null;
        await instance.Controller.FenceAsync(FenceLimit);
        string reason = $"PostgreSQL was killed, because {fault}. Check its configuration files, "
            + $"{instance.Settings.Binary("postgres")}, and scripts that delete standby.signal. "
            + "Then restart the agent";
        wrong = (Inputs(), reason);
        return reason;
    }

    /// <summary>A promotion starts a new timeline. The HA loop judges it, because it is permitted in a pause.</summary>
    private async Task<bool> RunsAsPrimaryAsync(ControlData before) =>
        !SignalFiles.HasStandby(instance.Settings.DataDir)
        && (await DataDirectory.ReadControlDataAsync(instance.Settings)).Control is { } now
        && now.State == ClusterRunState.InProduction && now.Timeline <= before.Timeline;

    private string Inputs()
    {
        string program = instance.Settings.Binary("postgres");
        UserFileReading files = UserFileReading.Read(instance.Settings);
        return $"{program} {File.GetLastWriteTimeUtc(program).Ticks} {string.Concat(files.Own)}";
    }
}
