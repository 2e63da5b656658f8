namespace Patroni.Raft.Api.Contracts;

/// <summary>
/// Codes for results that a client must tell apart although they share an HTTP status. The body stays Patroni's text,
/// so the code is sent in a header. A released code never changes.
/// </summary>
public static class ReplyCodes
{
    /// <summary>The response header.</summary>
    public const string Header = Agent.Raft.GroupJoiner.CodeHeader;

    /// <summary>A switchover or failover did not finish in time, and may still complete.</summary>
    public const string HandoverUnknown = "handover.unknown";

    /// <summary>The member does not meet the conditions of a restart request.</summary>
    public const string RestartNotNeeded = "restart.not_needed";

    /// <summary>The member is running another action.</summary>
    public const string Busy = "action.in_progress";

    /// <summary>The node is waiting for its Raft group, and serves no request yet.</summary>
    public const string Waiting = Agent.Raft.GroupJoiner.WaitingCode;

    /// <summary>The request names another member or cluster than the agent that has received it.</summary>
    public const string Misdirected = Agent.Addressee.MisdirectedCode;

    /// <summary>The cluster requires TLS, and a change or a password arrived over plain HTTP.</summary>
    public const string TlsRequired = "tls.required";

    /// <summary>The node has no access rule, so it accepts only signed requests and local administrators. No password helps.</summary>
    public const string NoAccessRule = "access.no_rule";
}
