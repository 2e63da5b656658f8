using System.Net;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Raft.Identity;
using Patroni.Raft.Raft.Log;

namespace Patroni.Raft.Raft.Node;

/// <content>Takes a node out of a group that force-new-cluster has replaced. The old majority could otherwise keep a second primary.</content>
public sealed partial class RaftNode
{
    private long newerGeneration;

    /// <summary>The generation that force-new-cluster created without this node; 0 if none is known.</summary>
    public long NewerGeneration => Volatile.Read(ref newerGeneration);

    /// <summary>
    /// Only an answer from the address of a voter counts, so a copy of a node that runs elsewhere cannot stop the cluster. A node
    /// that is still joining replays the old generation, and is not behind for good.
    /// </summary>
    private void NoteGeneration(EndPoint peer, GroupIdentity theirs)
    {
        if (theirs.ClusterId != ClusterId || theirs.Generation <= HandshakeIdentity.Generation || !WasRegistered || !Members.Contains(peer)) return;
        Volatile.Write(ref newerGeneration, theirs.Generation);
        Wake();
    }

    private async Task LeaveOldGenerationAsync()
    {
        NoteSuperseded();
        await StopConsensusAsync();
        Note(new(false, null, Term));
        try
        {
            GenerationMark.Save(directory.Files, NewerGeneration);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogGenerationNotSaved(logger, directory.Files.Path, ErrorText.Of(error));
        }
    }

    private void NoteSuperseded()
    {
        IsRemoved = true;
        LogSuperseded(logger, NewerGeneration, Generation);
        LeadershipChanged?.Invoke(leadership);
    }

    [LoggerMessage(Level = LogLevel.Error,
        Message = "force-new-cluster created generation {Newer} of the Raft group without this node, which has generation {Own}. "
            + "This node has left the old group. To join the new group, see docs/membership.md")]
    private static partial void LogSuperseded(ILogger logger, long newer, long own);

    [LoggerMessage(Level = LogLevel.Error, Message = "Cannot record the newer generation in {Path}: {Reason}. Do not restart this agent before it has joined again")]
    private static partial void LogGenerationNotSaved(ILogger logger, string path, string reason);
}
