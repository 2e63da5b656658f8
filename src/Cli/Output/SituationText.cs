using System.Collections.Immutable;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Output;

/// <summary>The situation that a node has decided, as <c>list</c>, <c>watch</c> and <c>explain</c> show it.</summary>
internal static class SituationText
{
    /// <summary>Null if the node sent no situation, or a kind that only a later version knows.</summary>
    public static Situation? Read(SituationInfo? now)
    {
        if (now?.Headline is null || !Enum.TryParse(now.Kind, out SituationKind kind)) return null;
        return new(kind, now.Headline, [.. now.Reasons ?? []])
        {
            // An agent of 0.6.0 sends no health.
            Health = Enum.TryParse(now.Health, out ClusterHealth health) ? health
                : kind == SituationKind.Led && now.Failover is null ? ClusterHealth.Degraded
                : ClusterHealth.Critical,
            Outlook = now.Outlook ?? "",
            Failover = now.Failover is { } next ? new(NameOf(next.Candidate), next.InMs) : null,
            NextSteps = now.NextSteps?.Select(StepOf).OfType<NextStep>().ToImmutableArray(),
        };
    }

    /// <summary>The headline and the outlook.</summary>
    public static string Summary(Situation now) => $"{now.Headline}. {now.Outlook}".TrimEnd();

    public static IEnumerable<string> Steps(Situation now) => (now.NextSteps ?? []).Select(static step => step.Describe());

    public static Paint PaintOf(Situation now) => now.Health switch
    {
        ClusterHealth.Healthy => Paint.Good,
        ClusterHealth.Degraded => Paint.Notice,
        _ => Paint.Bad,
    };

    /// <summary>The lines below the table of the members.</summary>
    public static string BelowTable(Situation now, bool colors) =>
        $" Now: {(colors ? PaintOf(now).On(Summary(now)) : Summary(now))}\n"
        + string.Concat(Steps(now).Select(static step => $"  - {step}\n"));

    /// <summary>Null for a kind of step that only a later version knows.</summary>
    private static NextStep? StepOf(NextStepInfo step) => Enum.TryParse(step.Kind, out NextStepKind kind)
        ? new(kind, NameOf(step.Member), step.Purpose, step.Loss) { Revokes = NameOf(step.Revokes) }
        : null;

    private static NodeName? NameOf(string? name) => name is null ? null : new NodeName(name);
}
