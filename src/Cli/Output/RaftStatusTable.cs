using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using static Patroni.Raft.Cli.Output.Cells;

namespace Patroni.Raft.Cli.Output;

/// <summary>The consensus group at a glance: who leads it, how far everybody is, whether it has a quorum and what it may lose.</summary>
public static class RaftStatusTable
{
    private static readonly (string Name, Align Align)[] Columns =
        [("Name", Align.Left), ("Address", Align.Left), ("Role", Align.Left), ("Term", Align.Right), ("Commit", Align.Right), ("Applied", Align.Right),
            ("Lag", Align.Right), ("Last contact", Align.Right)];

    /// <summary>Renders what was asked of all voters; ends with a line break.</summary>
    /// <param name="survey">The voters' own words.</param>
    /// <param name="members">The answer of <c>GET /raft/members</c> of the group's leader, else of any node; null without one.</param>
    /// <param name="format">pretty, tsv, json or yaml.</param>
    /// <param name="cut">The cut links between the voters; null if they are unknown.</param>
    /// <param name="limit">How many failures a failover survives; null if that is unknown.</param>
    public static string Render(GroupSurvey survey, RaftMembersResponse? members, string format,
        IReadOnlyList<RaftLinkInfo>? cut = null, FailoverLimit? limit = null)
    {
        var leader = survey.Voters.FirstOrDefault(v => v.Role == "leader");
        var commit = leader?.Status?.CommitIndex ?? survey.Voters.Max(v => v.Status?.CommitIndex);
        var contacts = (members?.Members ?? []).Concat(members?.NonVoters ?? []).ToLookup(m => m.Address, m => m.LastSeenMs);
        var nonVoters = survey.NonVoters.Select(static node => node with { IsNonVoter = true });
        List<Row> nodes = [.. survey.Voters.Concat(nonVoters).Select(v => new Row(
            v, v.Status is null || commit is null ? null : Math.Max(0, commit.Value - v.AppliedIndex), contacts[v.Address].FirstOrDefault()))];
        var document = Document(survey, members?.ClusterId, leader, commit, nodes);
        if (limit is not null)
        {
            int spare = survey.Voters.Count(v => v.Status is not null) - VoterArithmetic.Majority(survey.Voters.Length);
            document = document.With("tolerated_failures", Of(Math.Clamp(spare, 0, limit.Failures)));
        }

        if (cut is [_, ..])
            document = document.With("cut_links", new SettingList([.. cut.Select(static link => SettingMap.Empty.With("from", Of(link.From)).With("to", Of(link.To)))]));
        if (format is "json")
        {
            return PythonJson.Write(document) + "\n";
        }

        if (format is "yaml" or "yml")
        {
            return YamlText.Block(document) + "\n";
        }

        var rows = nodes.Select(static row => (IReadOnlyList<string>)[
            row.Node.Name, row.Node.Address, Role(row.Node), $"{row.Node.Status?.Term}", $"{row.Node.Status?.CommitIndex}",
            $"{row.Node.Status?.AppliedIndex}", $"{row.Lag}", RaftTable.Age(row.LastContactMs)]).ToList();
        if (format == "tsv")
        {
            return string.Concat(rows.Prepend([.. Columns.Select(c => c.Name)]).Select(r => string.Join('\t', r) + "\n"));
        }

        var table = PrettyTable.Draw($" Raft group: {members?.ClusterId} ", Columns, rows);
        var links = (cut ?? []).GroupBy(static link => link.From, static link => link.To)
            .Select(static from => $"Cut link: {from.Key} cannot reach {string.Join(", ", from)}. Check the network between these nodes.\n");
        return $"{table}\n{Verdict(survey, leader, limit)}\n{string.Concat(links)}"
            + (cut is [_, ..] ? "While a link is cut, the loss of another voter can end the quorum sooner than stated.\n" : "");
    }

    private static SettingMap Document(GroupSurvey survey, string? clusterId, SurveyedVoter? leader, long? commit, List<Row> nodes)
    {
        int voters = survey.Voters.Length, answering = survey.Voters.Count(v => v.Status is not null);
        var document = SettingMap.Empty
            .With("cluster_id", Of(clusterId))
            .With("leader", leader is null ? new SettingNull() : Of(leader.Name))
            .With("term", Of(leader?.Status?.Term ?? survey.Voters.Max(v => v.Status?.Term)))
            .With("commit_index", Of(commit))
            .With("voters", Of(voters))
            .With("answering", Of(answering))
            .With("votes_needed", Of(VoterArithmetic.Majority(voters)))
            .With("quorum", Of(leader is not null && answering >= VoterArithmetic.Majority(voters)))
            .With("may_lose", Of(Math.Max(0, answering - VoterArithmetic.Majority(voters))))
            .With("members", new SettingList([.. nodes.Take(voters).Select(Member)]));
        return survey.NonVoters.IsEmpty ? document : document.With("non_voters", new SettingList([.. nodes.Skip(voters).Select(Member)]));
    }

    private static SettingMap Member(Row row) => SettingMap.Empty
        .With("name", Of(row.Node.Name))
        .With("address", Of(row.Node.Address))
        .With("data", Of(row.Node.HasData))
        .With("answers", Of(row.Node.Status is not null))
        .With("role", Of(row.Node.Role))
        .With("term", Of(row.Node.Status?.Term))
        .With("commit_index", Of(row.Node.Status?.CommitIndex))
        .With("applied_index", Of(row.Node.Status?.AppliedIndex))
        .With("lag", Of(row.Lag))
        .With("last_contact_ms", Of(row.LastContactMs));

    private static string Verdict(GroupSurvey survey, SurveyedVoter? leader, FailoverLimit? limit)
    {
        int voters = survey.Voters.Length, answering = survey.Voters.Count(v => v.Status is not null), needed = VoterArithmetic.Majority(voters);
        string count = string.Create(CultureInfo.InvariantCulture,
            $"{answering} of {voters} voters respond, {needed} {(needed == 1 ? "vote is" : "votes are")} needed");
        if (leader is null && survey.Voters.FirstOrDefault(static voter => voter.Status?.Removed == true) is { } left)
        {
            return $"{left.Name} has left this Raft group, after a removal or 'raft force-new-cluster'. See its agent log, and docs/membership.md.";
        }

        string causes = string.Concat(survey.Voters.Where(static voter => voter.NotChecked is not null)
            .Select(static voter => $"\n{voter.Name} was not checked: {voter.NotChecked}"));
        if (causes.Length > 0)
        {
            string known = survey.Voters.FirstOrDefault(static voter => voter.SeesLeader) is { } witness ? $"{witness.Name} has a Raft leader. " : "";
            return $"{known}This command could ask only {answering} of {voters} voters.{causes}";
        }

        if (answering < needed)
        {
            return $"No quorum: {count}. Failover and configuration changes are impossible. "
                + $"Start or reconnect {needed - answering} more {(needed - answering == 1 ? "voter" : "voters")}.";
        }

        return leader is not null
            ? $"Quorum: {count}; {VoterArithmetic.Margin(answering - needed, limit)}. "
                + $"{leader.Name} is the Raft leader in term {leader.Status?.Term}."
            : $"No Raft leader: {count}. A Raft election is in progress, or the voters cannot reach each other's Raft ports.";
    }

    private static string Role(SurveyedVoter node) => node switch
    {
        { NotChecked: not null } => "not checked",
        { Status: null } => node.IsNonVoter ? "Non-voter, unreachable" : "unreachable",
        { IsNonVoter: true } => "Non-voter",
        _ => MemberTable.Title(node.Role),
    };

    private sealed record Row(SurveyedVoter Node, long? Lag, long? LastContactMs);
}
