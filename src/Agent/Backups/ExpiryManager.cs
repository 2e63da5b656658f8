using System.Collections.Immutable;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Backups;

/// <summary>The result of an expiry.</summary>
/// <param name="Deleted">The labels of the deleted backups.</param>
/// <param name="Remaining">The other backups, oldest first.</param>
public sealed record ExpiryResult(IReadOnlyList<string> Deleted, IReadOnlyList<StoredBackup> Remaining)
{
    /// <inheritdoc cref="ExpiryPlan.Notice"/>
    public string? Notice { get; init; }

    /// <inheritdoc cref="ExpiryPlan.Refusal"/>
    public string? Refusal { get; init; }
}

/// <summary>The only step that deletes finished backups, both after a backup and for <c>backup expire</c>.</summary>
internal sealed class ExpiryManager(RepositoryManager repositories, BackupMonitor monitor)
{
    /// <summary>Expires backups on the primary.</summary>
    /// <param name="tool">The repository.</param>
    /// <param name="request">The operator's choices.</param>
    /// <param name="unrecorded">The finding of the current run, which the Raft log does not have yet.</param>
    /// <param name="cancellation">Kills pgBackRest.</param>
    /// <exception cref="IOException">The repository or the Raft log cannot be read, or pgBackRest has failed.</exception>
    public async Task<ExpiryResult> RunAsync(
        PgBackRest tool, ExpiryRequest request, BackupFinding? unrecorded, CancellationToken cancellation)
    {
        RepositorySurvey survey = await monitor.SurveyAsync(tool, SurveyDepth.Backups, cancellation);
        IReadOnlyList<StoredBackup> before = survey.Contents.Backups;
        // A backup and a survey can take long, so the settings are read last.
        ClusterState state = await repositories.ReadCurrentAsync(cancellation);
        ImmutableArray<BackupFinding>? findings = state.Backups?.Findings;
        if (unrecorded is not null) findings = FindingRules.Add(findings, unrecorded);
        ExpiryPlan plan = RetentionRules.Plan(
            state.Settings.Backup, before, DamageRules.LastGood(survey.Present, survey.Own, findings), request, DateTimeOffset.UtcNow,
            DamageRules.LastGoodBeforeFailure(survey.Present, survey.Own, state));
        if ((WhyRefused(tool, survey, state) ?? plan.Refusal) is { } refusal) return new([], before) { Refusal = refusal };

        await BackupExpiry.RunAsync(tool, plan, request.Backup, cancellation);
        if (tool.ExpiresWalEarly) monitor.DropCache();
        monitor.NoteExpiry(tool.Repository, failure: null);
        IReadOnlyList<StoredBackup> after = (await tool.ReadAsync(cancellation)).Backups;
        return new([.. before.Select(static backup => backup.Label).Except(after.Select(static backup => backup.Label))], after)
        { Notice = plan.Notice };
    }

    private static string? WhyRefused(PgBackRest tool, RepositorySurvey survey, ClusterState state) =>
        state.Settings.Backup.Repository != tool.Repository.Name ? "the repository has changed meanwhile; run 'patroni-raft backup expire'"
        // pgBackRest would count the backups of both clusters, and delete the WAL of the cluster with the lower timeline.
        : survey.DescribeRival(tool.Repository) is { } rival
            ? $"{rival}, and an expiry could delete WAL that is needed; {BackupMonitor.LeaveRepository}"
        : survey.DescribeInherited(state.Settings.Backup);
}
