using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Hardening;

/// <summary>
/// The subjects of the profile, in the order in which <c>harden</c> changes them. TLS is first, so that it protects the REST
/// API's password in the other changes, and so that the standbys reconnect before commits wait for them.
/// </summary>
internal enum Subject
{
    Tls,
    Tuning,
    Keepalives,
    StandbyQueries,
    Archiving,
    Rewind,
    Replication,
    Timings,
    RequiredTls,
}

/// <summary>One way in which a cluster differs from the profile of <c>init</c>.</summary>
/// <param name="Subject">What differs.</param>
/// <param name="Problem">The present state and its consequence, as a clause.</param>
/// <param name="Effects">What clients will notice, as sentences.</param>
internal sealed record Difference(Subject Subject, string Problem, params string[] Effects)
{
    /// <summary>The change of the dynamic configuration. Empty for TLS.</summary>
    public SettingMap Patch { get; init; } = SettingMap.Empty;

    /// <summary>Why the change cannot be made now, and the next step.</summary>
    public string? Obstacle { get; init; }

    public string Title => Subject switch
    {
        Subject.StandbyQueries => "Standby queries",
        Subject.Tls => "TLS",
        Subject.RequiredTls => "Required TLS",
        _ => $"{Subject}",
    };

    /// <summary>The question for a change that needs consent, or null.</summary>
    public string? Question => Subject switch
    {
        Subject.Replication => "Change the replication?",
        Subject.Timings => "Change the timings?",
        Subject.RequiredTls => "Require TLS from all clients?",
        _ => null,
    };

    /// <summary>The change, in the words of <c>edit-config</c> or <c>tls enable</c>.</summary>
    public string Change => Subject switch
    {
        Subject.Tls => "tls enable",
        Subject.RequiredTls => "tls enable --require",
        _ => string.Join(' ', Assignments(Patch)),
    };

    private static IEnumerable<string> Assignments(SettingMap patch) => patch.Entries.SelectMany(static entry =>
        entry.Value is SettingMap below ? Assignments(below) : [$"{entry.Key}={SettingReader.Text(entry.Value) ?? "null"}"]);
}
