using Patroni.Raft.Api.Contracts;

namespace Patroni.Raft.Cli.Client;

/// <summary>Patroni and agents before feature level 7 send no <see cref="ReplyCodes.Header"/>, so their texts are translated here.</summary>
internal static class LegacyReplyCodes
{
    public static string? Of(int status, string body) => status == 503
        && (body.StartsWith("Switchover status unknown", StringComparison.Ordinal) || body.StartsWith("Failover status unknown", StringComparison.Ordinal))
            ? ReplyCodes.HandoverUnknown
            : null;
}
