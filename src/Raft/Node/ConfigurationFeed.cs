using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using Patroni.Raft.Raft.Log;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// The library's view of the member list. The log is the only source: a list is in force when its entry is in the log, gone when
/// the entry is truncated, and comes with a snapshot. What the library wants to save beside that is ignored.
/// </summary>
/// <typeparam name="TAddress">What a transport calls an address.</typeparam>
internal abstract class ConfigurationFeed<TAddress> : IClusterConfigurationStorage<TAddress>
    where TAddress : notnull
{
    private readonly LogStore store;
    private Func<IClusterConfiguration<TAddress>, CancellationToken, ValueTask>? handlers;

    protected ConfigurationFeed(LogStore store, ElectionPlan plan)
    {
        Plan = plan;
        this.store = store;
        store.ConfigurationChanged += OnChanged;
    }

    /// <summary>Its unknown candidates are added to every list, because the library votes only for members.</summary>
    public ElectionPlan Plan { get; }

    public event Func<IClusterConfiguration<TAddress>, CancellationToken, ValueTask> ConfigurationChanged
    {
        add => handlers += value;
        remove => handlers -= value;
    }

    public ValueTask<IClusterConfiguration<TAddress>> LoadConfigurationAsync(CancellationToken cancellation = default)
        => new(ViewWithCandidates(store.Configuration.Members));

    ValueTask<(IDataTransferObject Configuration, long Version)> IClusterConfigurationStorage.LoadConfigurationAsync(CancellationToken cancellation)
    {
        var (index, members) = store.Configuration;
        return new ValueTask<(IDataTransferObject, long)>((members, index));
    }

    public ValueTask<bool> SaveConfigurationAsync<TConfiguration>(TConfiguration configuration, long configurationVersion,
        CancellationToken cancellation = default)
        where TConfiguration : IDataTransferObject
        => new(false);

    public void Dispose() => store.ConfigurationChanged -= OnChanged;

    /// <summary>The list with the transport's addresses. Its encoding stays that of the log, which is the same for all transports.</summary>
    protected abstract IClusterConfiguration<TAddress> View(GroupConfiguration configuration);

    private IClusterConfiguration<TAddress> ViewWithCandidates(GroupConfiguration configuration)
        => View(Plan.VotesOnly ? new(configuration.Members.Union(Plan.UnknownCandidates)) : configuration);

    /// <summary>Runs on the log's writer thread; the library's handler only puts the list into an unbounded queue.</summary>
    private void OnChanged(GroupConfiguration configuration)
    {
        if (handlers is { } present)
        {
            var pending = present(ViewWithCandidates(configuration), CancellationToken.None);
            if (!pending.IsCompleted)
            {
                _ = pending.AsTask();
            }
        }
    }
}
