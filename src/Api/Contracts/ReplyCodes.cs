namespace Patroni.Raft.Api.Contracts;

/// <summary>
/// Codes for results that a client must tell apart although they share an HTTP status. The body stays Patroni's text,
/// so the code is sent in a header. A released code never changes.
/// </summary>
public static class ReplyCodes
{
    /// <summary>The response header.</summary>
    public const string Header = "Raft-Code";

    /// <summary>A switchover or failover did not finish in time, and may still complete.</summary>
    public const string HandoverUnknown = "handover.unknown";
}
