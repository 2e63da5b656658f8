namespace Patroni.Raft.Bench.Calls;

/// <summary>The commands and routes without a row.</summary>
internal static class Omissions
{
    public static (string Reason, string[] Names)[] All { get; } =
    [
        ("Needs a major upgrade. Only its write pause has a benchmark", ["upgrade rollback", "upgrade finish"]),
        ("Runs until the user ends it", ["watch", "GET /events/stream"]),
        ("Does not use the cluster's data", ["sandbox", "witness", "migrate"]),
        ("Needs a second cluster", ["demote-cluster", "promote-cluster", "dr rebuild"]),
        ("Needs a lost quorum, a lost leader or lost WAL",
        [
            "raft expire", "raft force-new-cluster", "remove", "POST /raft/expire", "DELETE /cluster", "DELETE /archive/gaps",
            "DELETE /archive/unarchived",
        ]),
        ("`join` makes the same change of the Raft group", ["raft add", "POST /raft/members"]),
        ("Only agents call it", ["POST /failsafe", "GET /raft/identity", "POST /raft/join"]),
    ];
}
