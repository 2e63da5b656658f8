using System.Collections.Immutable;
using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using Microsoft.AspNetCore.Connections;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Node;

namespace Patroni.Raft.Raft.Http;

/// <summary>The member list of the log with URIs for addresses.</summary>
internal sealed class UriFeed(LogStore store, ElectionPlan plan) : ConfigurationFeed<UriEndPoint>(store, plan)
{
    protected override IClusterConfiguration<UriEndPoint> View(GroupConfiguration configuration) => new UriMembers(configuration);

    /// <summary>What the library makes of it goes into the log in the log's own encoding, the same for all transports.</summary>
    private sealed class UriMembers(GroupConfiguration members) : IClusterConfiguration<UriEndPoint>
    {
        private static readonly IEqualityComparer<UriEndPoint> ByUri = EqualityComparer<UriEndPoint>.Create((a, b) => a?.Uri == b?.Uri,
            member => member.Uri.GetHashCode());

        public IReadOnlySet<UriEndPoint> Members { get; } = members.Members.Select(MemberUri.Of).ToImmutableHashSet(ByUri);

        bool IDataTransferObject.IsReusable => true;

        long? IDataTransferObject.Length => members.Encoded.Length;

        public IClusterConfiguration<UriEndPoint> Add(UriEndPoint address) => Changed(members.Add(MemberUri.Address(address.Uri)));

        public IClusterConfiguration<UriEndPoint> Remove(UriEndPoint address) => Changed(members.Remove(MemberUri.Address(address.Uri)));

        bool IDataTransferObject.TryGetMemory(out ReadOnlyMemory<byte> memory)
        {
            memory = members.Encoded;
            return true;
        }

        ValueTask IDataTransferObject.WriteToAsync<TWriter>(TWriter writer, CancellationToken cancellation) =>
            writer.WriteAsync(members.Encoded, null, cancellation);

        // The library takes the same object for "nothing to change".
        private IClusterConfiguration<UriEndPoint> Changed(object changed) =>
            ReferenceEquals(changed, members) ? this : new UriMembers((GroupConfiguration)changed);
    }
}
