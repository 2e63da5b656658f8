using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Cli.Hardening;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Doctor;

/// <summary>The differences of <c>harden --check</c>, as checks of <c>doctor</c>.</summary>
internal static class ProfileChecklist
{
    private const string Profile = "profile", Tuning = "tuning";

    /// <summary>Compares the cluster with the profile. The facts are null unless every node has sent them.</summary>
    public static IEnumerable<Finding> Run(DynamicConfiguration settings, IReadOnlyDictionary<string, ProfileFacts>? nodes)
    {
        Finding[] findings = [.. new ProfileComparison(settings, nodes).Differences.Select(FindingOf)];
        Finding[] otherwise =
        [
            new(Tuning, Ok, settings.AutoTune ? "the memory, WAL and worker settings follow each machine" : "you have turned auto_tune off"),
            nodes is null ? NotChecked(Profile, "not every node has sent its settings", Ok)
                : new(Profile, Ok, "the other settings have the profile of 'init', or your own values"),
        ];
        return [.. findings, .. otherwise.ExceptBy(findings.Select(static found => found.Check), static one => one.Check)];
    }

    /// <summary>A long lease risks no data, and some clusters need one, so the timings give no warning.</summary>
    private static Finding FindingOf(Difference difference) => new(
        difference.Subject switch { Subject.Tuning => Tuning, Subject.Replication => ConditionChecks.DataLoss, _ => Profile },
        difference.Subject == Subject.Timings ? Ok : Warning,
        $"{difference.Problem}; run 'patroni-raft harden'");
}
