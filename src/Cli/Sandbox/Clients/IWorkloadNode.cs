namespace Patroni.Raft.Cli.Sandbox.Clients;

/// <summary>A database node as the workload uses it.</summary>
internal interface IWorkloadNode
{
    string Name { get; }

    /// <summary>For the workload's database. A timeout must break the connection: a cancelled commit succeeds although no standby has it.</summary>
    string WorkloadConnectionString { get; }

    /// <summary>Whether the node's <c>/primary</c> passes.</summary>
    Task<bool> IsPrimaryAsync();
}
