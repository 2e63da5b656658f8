using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Rehearsals;

/// <summary>
/// Runs <c>doctor</c>'s checks of the systemd units. Listing all units is expensive, so a result is kept until systemd
/// reloads its units, which <c>systemctl enable</c>, <c>disable</c> and <c>edit</c> cause. One round runs at a time.
/// </summary>
internal sealed class UnitRehearsal
{
    private const long HealthyMs = 3_600_000, FailingMs = 40_000;
    private static readonly string[] Watched = ["/run/systemd/generator", "/etc/systemd/system", "/etc/systemd/system/multi-user.target.wants"];
    private (DateTime[] Stamps, long DueMs, RehearsalFailure[] Found) known = ([], 0, []);

    /// <summary>The settings are null on a witness.</summary>
    public async Task<IEnumerable<RehearsalFailure?>> RunAsync(PostgresSettings? settings, CancellationToken cancellation)
    {
        if (!Directory.Exists("/run/systemd/system")) return [];
        DateTime[] stamps = Array.ConvertAll(Watched, Directory.GetLastWriteTimeUtc);
        if (stamps.SequenceEqual(known.Stamps) && BootClock.NowMs < known.DueMs) return known.Found;
        RehearsalFailure[] found = [.. Judge(await AgentUnit.FindAsync(cancellation),
            settings is null ? [] : await ServerUnit.FindAsync(settings.DataDir, settings.EffectiveConfigDir, cancellation))];
        known = (stamps, BootClock.NowMs + (found.Length == 0 ? HealthyMs : FailingMs), found);
        return found;
    }

    internal static IEnumerable<RehearsalFailure> Judge(AgentUnit? own, ServerUnit[]? others)
    {
        // A sandbox can run below any service, such as that of a build server.
        if (own?.Name.Contains("patroni", StringComparison.OrdinalIgnoreCase) == true
            && FailureChecklist.OfUnit(own) is { Status: not Finding.Ok } service)
            yield return new(ProblemCodes.AgentService, service.Message);
        if (others is null)
        {
            yield return RehearsalFailure.NotChecked(ProblemCodes.OtherUnit,
                $"the systemd units cannot be listed; make sure that 'systemctl list-units' works for user {Environment.UserName}");
        }
        foreach (Finding finding in NodeChecklist.OfUnits(others).Where(static finding => finding.Status == Finding.Failed))
            yield return new(ProblemCodes.OtherUnit, finding.Message);
    }
}
