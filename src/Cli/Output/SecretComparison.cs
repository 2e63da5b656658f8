using Patroni.Raft.Api.Contracts;

namespace Patroni.Raft.Cli.Output;

/// <summary>Compares the members' answers to <c>GET /raft/secrets</c>. Letters replace the fingerprints, so the output can be shared.</summary>
internal sealed class SecretComparison
{
    private static readonly string[] Columns = ["Secret", "Members", "password", "second_password", "In PostgreSQL"];
    private readonly List<IReadOnlyList<string>> rows = [];
    private readonly List<string> problems = [];

    /// <param name="answers">Each member's name and response body.</param>
    public SecretComparison(IEnumerable<(string Member, SecretsResponse Answer)> answers)
    {
        var reports = from one in answers
                      from secret in one.Answer.Secrets
                      select new Report(one.Member, secret.Name, secret.Fingerprint, secret.SecondFingerprint, secret.Stored);
        foreach (var secret in reports.GroupBy(static report => report.Name).Where(static secret => secret.Any(static report => report.First is not null)))
            Compare(secret.Key, [.. secret]);
        LackingProxies = [.. answers.SelectMany(static one => one.Answer.Proxies ?? []).GroupBy(static proxy => proxy.Address)
            .Where(static proxy => !proxy.Any(static told => told.HasBoth)).Select(static proxy => proxy.Key)];
    }

    /// <summary>The proxies that no member knows to have both Raft passwords. A proxy reports to one member only.</summary>
    public IReadOnlyList<string> LackingProxies { get; }

    /// <summary>Why the next step of a password change must wait; empty if it need not.</summary>
    public IReadOnlyList<string> Problems => problems;

    /// <summary>The table, with a line break at the end.</summary>
    public string Table(string scope) => PrettyTable.Draw($" Secrets: {scope} ", [.. Columns.Select(static name => (name, Align.Left))], rows) + "\n";

    private void Compare(string name, Report[] reports)
    {
        List<string> known =
            [.. reports.Select(static report => report.First).Concat(reports.Select(static report => report.Second)).OfType<string>().Distinct()];
        string Letter(string? fingerprint) => fingerprint is null ? "" : $"{(char)('A' + known.IndexOf(fingerprint))}";
        var groups = reports.GroupBy(report => (First: Letter(report.First), Second: Letter(report.Second), Stored: report.Stored switch
        {
            "first" => Letter(report.First),
            "second" => Letter(report.Second),
            var word => word ?? "",
        }), static report => report.Member).ToList();
        foreach (var group in groups)
        {
            string members = string.Join(", ", group);
            rows.Add([name, members, group.Key.First, group.Key.Second, group.Key.Stored]);
            if (group.Key.Stored == "other")
                problems.Add($"{name}: the role has a password that is not configured on {members}. Correct the configuration or the role.");
            if (group.Key.Stored == "unknown")
                problems.Add($"{name}: the agent cannot query PostgreSQL on {members}. Run 'list' for the reason.");
        }

        if (groups.DistinctBy(static group => (group.Key.First, group.Key.Second)).Count() > 1)
            problems.Add($"{name}: the members have loaded different passwords. Make the configurations equal, and reload the members.");
        else if (groups.Count(static group => group.Key.Stored is not ("other" or "unknown")) > 1)
            problems.Add($"{name}: the role's password differs between the servers. Wait until every standby has replayed the change.");
    }

    private sealed record Report(string Member, string Name, string? First, string? Second, string? Stored);
}
