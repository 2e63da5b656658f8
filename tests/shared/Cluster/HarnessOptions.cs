namespace Patroni.Raft.Tests.Shared;

/// <summary>What every test may want of its cluster.</summary>
/// <param name="Scope">Name of the cluster.</param>
/// <param name="Ttl">Seconds of the lease. Short where a failover has to be waited for, long where nothing may fail over on a slow machine.</param>
/// <param name="LoopWait">Seconds.</param>
/// <param name="RetryTimeout">Seconds.</param>
internal abstract record HarnessOptions(string Scope, double Ttl, double LoopWait, double RetryTimeout)
{
    /// <summary>Whether the last node of the first formation is a witness.</summary>
    public bool Witness { get; init; }

    /// <summary>Over what the consensus runs: tcp or http. RAFT_TRANSPORT changes it for a whole run.</summary>
    public string Transport { get; init; } = Environment.GetEnvironmentVariable("RAFT_TRANSPORT") is { Length: > 0 } given ? given : "tcp";

    /// <summary>The PostgreSQL programs; those that the tests run with unless a test is about another version.</summary>
    public string PostgresBinaries { get; init; } = Product.PostgresBinaries;
}
