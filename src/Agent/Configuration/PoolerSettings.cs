using System.Collections.Immutable;
using Patroni.Raft.Postgres;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The PgBouncers whose clients wait during a switchover.</summary>
/// <param name="Hosts">Where their admin consoles are.</param>
/// <param name="User">One of their <c>admin_users</c>.</param>
/// <param name="Databases">The databases whose clients wait, as PgBouncer names them; all when empty.</param>
/// <param name="PauseTimeout">How long transactions may take to end.</param>
/// <param name="ResumeTimeout">After how long clients go on whatever became of the switchover.</param>
public sealed record PoolerSettings(ImmutableArray<PostgresAddress> Hosts, Credentials User, ImmutableArray<string> Databases, TimeSpan PauseTimeout,
    TimeSpan ResumeTimeout)
{
    internal const long DefaultPauseMs = 3_000, DefaultResumeMs = 15_000;
    private const int DefaultPort = 6432;

    /// <summary>The poolers as the log names them.</summary>
    public ImmutableArray<string> Names { get; } = [.. Hosts.Select(static host => host.ToString())];

    /// <summary>The logins at the poolers from <c>proxy setup</c>, which serve only this cluster.</summary>
    public ImmutableDictionary<PostgresAddress, Credentials> Managed { get; init; } = [];

    /// <summary>The administrator of a pooler.</summary>
    public Credentials UserOf(PostgresAddress host) => Managed.GetValueOrDefault(host, User);

    /// <summary>The databases to pause at a pooler; all when empty.</summary>
    public ImmutableArray<string> DatabasesOf(PostgresAddress host) => Managed.ContainsKey(host) ? [] : Databases;

    internal static PoolerSettings? From(SettingMap section, string baseDirectory)
    {
        if (section["hosts"] is null) return null;
        string? certificates = NodeConfigurationReader.FilePath(section, "sslrootcert", baseDirectory), mode = NodeConfigurationReader.Text(section, "sslmode");
        var options = new[] { ("sslmode", mode), ("sslrootcert", certificates) }.Where(static option => option.Item2 is not null)
            .ToImmutableSortedDictionary(static option => option.Item1, static option => option.Item2!, StringComparer.Ordinal);
        return new(
            [.. HostsOf(section).Select(Read).OfType<PostgresAddress>().Distinct()],
            new()
            {
                Username = NodeConfigurationReader.Text(section, "username") ?? "", Password = NodeConfigurationReader.Text(section, "password"),
                Options = options
            },
            [.. SettingReader.Texts(section["databases"]) ?? []],
            TimeSpan.FromMilliseconds(SettingReader.Milliseconds(section["pause_timeout"]) ?? DefaultPauseMs),
            TimeSpan.FromMilliseconds(SettingReader.Milliseconds(section["resume_timeout"]) ?? DefaultResumeMs));
    }

    /// <summary>The addresses as they are written; one text with commas is a list too.</summary>
    internal static IEnumerable<string> HostsOf(SettingMap section) => NodeConfigurationReader.SplitTexts(section["hosts"]);

    /// <summary>One address; null when it is none.</summary>
    internal static PostgresAddress? Read(string text) =>
        Endpoint.TryParse(text, out string host, out int? port) && host != Endpoint.EveryHost && !host.Contains(',') ? new(host, port ?? DefaultPort) : null;
}
