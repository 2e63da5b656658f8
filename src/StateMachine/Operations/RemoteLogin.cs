using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>The result of a replication login at the servers that a demoted cluster would follow.</summary>
/// <param name="SystemIdentifier">Of a server that has accepted the login. Null if none has.</param>
/// <param name="Rejection">Why a server refuses the login for good, or null.</param>
/// <param name="Failure">Why no server has accepted the login, or null.</param>
public sealed record RemoteLogin(ulong? SystemIdentifier, string? Rejection, string? Failure)
{
    /// <summary>Refuses a demotion only on a server's own answer. A server that is stopped or slow gives a warning.</summary>
    public OperationPlan Judge(OperationPlan.Ready plan, ClusterState state, RemotePrimary remote)
    {
        if (SystemIdentifier is null && Rejection is not null && remote.RestoreCommand is null)
        {
            return new OperationPlan.Refused(OutcomeCode.RequestConflict, "this cluster could not follow the other one, which "
                + $"rejects its replication login ({Rejection}). Correct the password, pg_hba or TLS there. "
                + "To demote without this check, set standby_cluster.host with 'patroni-raft edit-config'");
        }
        string? warning = SystemIdentifier is null ? $"the replication from the other cluster was not checked: {Failure}"
            : SystemIdentifier != state.SystemIdentifier ? "the remote server has another database system, which this cluster cannot follow"
            : Rejection is not null ? $"one of the remote servers rejects the replication login: {Rejection}"
            : null;
        return warning is null ? plan : plan with { Warnings = [.. plan.Warnings, warning] };
    }
}
