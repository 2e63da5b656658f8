using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Backups;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Conditions;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Cli.Doctor;

/// <summary>The items of the production checklist that concern backups.</summary>
internal static class BackupChecklist
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(45);

    public static async Task<Finding[]> RunAsync(ApiClient api, ClusterView view, bool isStandbyCluster, CancellationToken cancellation)
    {
        Finding[] known =
        [
            .. from condition in view.Conditions
               where condition.Status == ConditionStatus.Problem && BackupHealth.IsBackupCode(condition.Code)
               select new Finding("backups", Warning, condition.Text),
        ];
        if (await api.TryReadAsync<BackupsResponse>(api.Nodes[0], "/backups", cancellation) is not { } backups)
            return [NotChecked("backups", "the agent is older than version 0.4.0 or did not respond"), .. known];
        if (isStandbyCluster) return [new("backups", Ok, backups.Summary)];
        IEnumerable<Task<Finding>> archives = view.Members
            .Where(member => member.State is "running" or "streaming" && (backups.Enabled || member == view.Leader) && ClusterView.Api(member) is not null)
            .Select(async member => Of("archive", "the WAL archive is readable", Warning,
                (await new BackupClient(api).StepAsync(ClusterView.Api(member)!, new("check"), Limit, cancellation)).Problem) with
            { Node = member.Name });
        Finding[] found = await Task.WhenAll(archives);
        // The primary's check may have found a gap or another problem.
        Uri asked = (view.Leader is { } leader ? ClusterView.Api(leader) : null) ?? api.Nodes[0];
        backups = await api.TryReadAsync<BackupsResponse>(asked, "/backups", cancellation) ?? backups;
        return
        [
            new("backups", backups is { Enabled: true, Problems: [] } ? Ok : Warning, backups.Summary),
            .. backups.Problems.Select(static problem => new Finding("backups", Warning, $"{problem.Message} [{problem.Code}]")).Union(known),
            .. found,
        ];
    }
}
