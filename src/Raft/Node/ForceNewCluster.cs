using System.Net;
using DotNext.Net.Cluster;
using Patroni.Raft.Raft.Identity;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.NonVoters;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// The way out of a lost quorum: offline, one surviving node becomes the only member of a new generation of the group. What the lost nodes
/// had acknowledged and this one had not received is gone; the others must join again.
/// </summary>
public static class ForceNewCluster
{
    /// <summary>Rewrites the member list of a stopped node to itself and raises the generation.</summary>
    /// <param name="dataDirectory">The node's Raft directory.</param>
    /// <param name="self">Its advertised address.</param>
    /// <param name="isNewAddress">Whether the directory may belong to another address, and now takes this one.</param>
    /// <returns>The new generation.</returns>
    /// <exception cref="RaftStartException">In use, damaged, or not a member's directory.</exception>
    public static async Task<long> RunAsync(string dataDirectory, EndPoint self, bool isNewAddress = false)
    {
        // Not made by looking: a directory that root made in the wrong place would keep an agent out later.
        if (!Directory.Exists(dataDirectory))
        {
            throw NoLog(dataDirectory);
        }

        using var directory = NodeDirectory.Open(dataDirectory);
        try
        {
            return await RewriteAsync(directory, self, isNewAddress);
        }
        finally
        {
            directory.ReturnToOwner();
        }
    }

    private static async Task<long> RewriteAsync(NodeDirectory directory, EndPoint self, bool isNewAddress)
    {
        if (directory.ReadMeta(isNewAddress ? null : self) is not { HasLog: true } meta)
        {
            throw NoLog(directory.Files.Path);
        }

        var identity = meta.Identity.IsKnown
            ? meta.Identity with { Generation = meta.Identity.Generation + 1 }
            : new GroupIdentity(Guid.NewGuid(), 1);
        var member = ClusterMemberId.FromEndPoint(self);
        try
        {
            if (GenerationMark.Load(directory.Files, meta.Identity) is > 0 and var newer)
            {
                throw new RaftStartException(RaftStartFailure.Configuration,
                    $"Another node has already created generation {newer} of this cluster, so a further one would cause split brain. Join that cluster "
                        + $"instead. If all its nodes are permanently lost too, delete {Path.Combine(directory.Files.Path, GenerationMark.FileName)} first.");
            }

            // The member list comes last: without it in the log, a crash before leaves the old group.
            await using var store = LogStore.Open(directory.Files, new LogStoreOptions(), member);
            await store.OpenTermAsync();
            var term = store.Term.Term;
            await store.AppendOwnAsync(new LogEntry(term, EntryKind.Identity, identity.Encode()));
            await store.AppendOwnAsync(new LogEntry(term, EntryKind.Configuration, new GroupConfiguration([self]).Encoded));
        }
        catch (LogDamagedException e)
        {
            throw new RaftStartException(RaftStartFailure.LogDamaged, e.Message, e);
        }

        // The mark may lie beyond the end of this log, and would then hide the new member list.
        if (directory.Files.Exists(NonVoterMark.FileName))
        {
            NonVoterMark.Requested.Save(directory.Files);
        }

        (meta with { Identity = identity, Self = self }).Write(directory.Files);
        return identity.Generation;
    }

    private static RaftStartException NoLog(string dataDirectory) =>
        new(RaftStartFailure.DirectoryLost, $"{dataDirectory} contains no Raft log. Check raft.data_dir, or run the "
            + "command on a node that still has its Raft log.");
}
