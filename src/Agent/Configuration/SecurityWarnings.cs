using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Settings that work but are insecure. They are not member problems: health checks, alerts and exit codes ignore them.</summary>
public static class SecurityWarnings
{
    /// <summary>The feature level from which members report the codes. Earlier versions would show them as a tag.</summary>
    public const int Level = 7;

    // Includes those of the samples and manuals of earlier versions.
    private static readonly string[] Samples =
    [
        "the-password-of-step-2", "the-password-of-the-group", "make-one-with-patroni-raft-raft-password",
        "demo-only-make-one-with-patroni-raft-raft-password", "choose-an-api-password", "A-SECRET", "FIXME", "...",
    ];

    /// <summary>The codes that apply to a node.</summary>
    public static IEnumerable<string> Of(NodeConfiguration node)
    {
        if (IsOpen(node.RestApi)) yield return SecurityCodes.OpenApi;
        if (IsWeak(node.Raft.Password) || IsWeak(node.Raft.SecondPassword)) yield return SecurityCodes.WeakRaftPassword;
        LocalPostgres? roles = node.Postgresql;
        if ((node.Raft.SecondPassword ?? node.RestApi.Authentication?.Second?.Password
            ?? roles?.Superuser.SecondPassword ?? roles?.Replication.SecondPassword ?? roles?.Rewind?.SecondPassword) is not null)
            yield return SecurityCodes.SecondPassword;
    }

    /// <summary>The warnings of a node as lines for its log or a terminal.</summary>
    public static IEnumerable<string> Lines(NodeConfiguration node) => Of(node).Select(static code => $"{SecurityCodes.Message(code)} [{code}]");

    /// <summary>Refuses a sample's password for a new group. A member, and a node that joins, must use what the group has.</summary>
    public static IReadOnlyList<ConfigurationProblem> OfNewGroup(NodeConfiguration node) =>
        node.Raft is { Password: { } password, Join.IsEmpty: true } && IsSample(password) && HostChecks.IsFirstStart(node)
            ? [node.ProblemAt("raft.password", "comes from a sample and cannot be used for a new cluster: "
                + "make one with 'patroni-raft raft password' and set it on all nodes", ConfigurationProblemKind.OutOfRange)]
            : [];

    private static bool IsWeak(string? password) => password is not null && (password.Length < SecurityCodes.ShortestPassword || IsSample(password));

    private static bool IsSample(string password) => Samples.Contains(password.Trim(), StringComparer.OrdinalIgnoreCase);

    private static bool IsOpen(RestApiSettings api) =>
        !api.Listen.IsLoopback && api.VerifyClient == VerifyClient.None
        && (api.Authentication is not { Password: { Length: > 0 } password } || IsSample(password)
            || IsSample(api.Authentication.Second?.Password ?? ""))
        && (api.AllowlistIncludeMembers || api.Allowlist.IsEmpty || !api.Allowlist.All(IsLoopbackNetwork));

    private static bool IsLoopbackNetwork(string entry)
    {
        string[] parts = entry.Trim().Split('/');
        return new HostPort(parts[0], 0).IsLoopback
            && (parts.Length == 1 || (int.TryParse(parts[1], out int prefix) && prefix >= (entry.Contains(':') ? 128 : 8)));
    }
}
