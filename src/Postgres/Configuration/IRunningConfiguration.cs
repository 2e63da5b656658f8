namespace Patroni.Raft.Postgres.Configuration;

/// <summary>Reads the configuration of the running server, which may differ from its files.</summary>
public interface IRunningConfiguration
{
    /// <summary>What the running server has of these parameters, as it shows them; null when it does not answer.</summary>
    /// <param name="names">Names that it knows.</param>
    /// <param name="limit">Longest time to wait.</param>
    /// <param name="cancellation">Ends the wait.</param>
    Task<IReadOnlyDictionary<string, string>?> ReadParametersAsync(IReadOnlyCollection<string> names, TimeSpan limit, CancellationToken cancellation);

    /// <summary>Path of the file of access rules, if the server could load it as it is now; null when it could not, or does not answer.</summary>
    /// <param name="limit">Longest time to wait.</param>
    /// <param name="cancellation">Ends the wait.</param>
    Task<string?> ReadLoadableRulesAsync(TimeSpan limit, CancellationToken cancellation);
}
