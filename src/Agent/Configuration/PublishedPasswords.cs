using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The passwords of samples and manuals, which anybody can look up.</summary>
public static class PublishedPasswords
{
    // Includes those of earlier versions, and those of Patroni's samples.
    private static readonly string[] Samples =
    [
        "the-password-of-step-2", "the-password-of-the-group", "make-one-with-patroni-raft-raft-password",
        "demo-only-make-one-with-patroni-raft-raft-password", "choose-an-api-password", "A-SECRET", "FIXME", "...",
        "another-secret", "postgres-secret", "replicator-secret", "rewind-secret",
        "zalando", "patroni", "rep-pass", "rewind_password",
    ];

    /// <summary>Whether a password is published.</summary>
    public static bool Contains(string? password) => Samples.Contains(password?.Trim(), StringComparer.OrdinalIgnoreCase);

    /// <summary>The settings whose published password lets another machine log in to PostgreSQL.</summary>
    public static IEnumerable<string> OfPostgres(NodeConfiguration node) =>
        node.Postgresql is { } postgres && !postgres.ListenHosts.All(static host => new HostPort(host, 0).IsLoopback)
            ? Among(node, "postgresql.authentication.superuser", "postgresql.authentication.replication", "postgresql.authentication.rewind")
            : [];

    /// <summary>
    /// Refuses published passwords for a new cluster. A member, a node that joins, and a cluster with existing data
    /// must use the passwords that their clients know.
    /// </summary>
    public static IReadOnlyList<ConfigurationProblem> OfNewGroup(NodeConfiguration node)
    {
        if (!node.Raft.Join.IsEmpty || !HostChecks.IsFirstStart(node)) return [];
        bool hasData = node.Postgresql is { } postgres && DataDirectory.HasCluster(postgres.DataDirectory);
        IEnumerable<string> paths =
        [
            .. Contains(node.Raft.Password) ? ["raft.password"] : (string[])[],
            .. hasData || node.RestApi.Listen.IsLoopback ? [] : Among(node, "restapi.authentication"),
            .. hasData ? [] : OfPostgres(node),
        ];
        return [.. paths.Select(path => node.ProblemAt(path, "comes from a sample and cannot be used for a new cluster: "
            + "make one with 'patroni-raft raft password' and set it on all nodes", ConfigurationProblemKind.OutOfRange))];
    }

    private static IEnumerable<string> Among(NodeConfiguration node, params string[] logins) =>
        logins.SelectMany(static login => (string[])[$"{login}.password", $"{login}.second_password"])
            .Where(path => Contains(SettingReader.Text(node.Document.Find(path))));
}
