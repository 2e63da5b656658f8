using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// What the data directory says of the promotions begun in it and of whom it followed. One that cannot be read must not end the turns of the HA loop: this node
/// may lead the Raft group, and then nobody else ends the lease of a primary that is dead. For one thread.
/// </summary>
/// <param name="self">This node.</param>
public sealed class DirectoryMarks(NodeName self)
{
    private (long ActionNumber, Incarnation Data)? readAt;

    /// <summary>The mark of the last promotion begun in these data; null when there is none.</summary>
    public PromotionMark? Promotion { get; private set; }

    /// <summary>The mark of the promotion for which they were last pointed to an upstream; null when there is none.</summary>
    public FollowMark? FollowMark { get; private set; }

    /// <summary>Reads both. Only actions write them, so that what was read since the last one holds when they cannot be read now.</summary>
    /// <param name="dataDir">The data directory.</param>
    /// <param name="data">What a look found in it.</param>
    /// <param name="actionNumber">The number of actions that had ended when that look began.</param>
    /// <returns>Whether they are known.</returns>
    public bool Read(string dataDir, DataView data, long actionNumber)
    {
        if (data is not PresentData present)
        {
            Forget();
            return true;
        }
        try
        {
            PromotionMark? promotion = PromotionMarkFile.Read(dataDir, self, present.Incarnation) switch
            {
                PromotionMarkFileState.Own own => new(own.Mark.Epoch, own.Mark.TimelineBefore),
                // Damaged: treated as a promotion outside the lineage, hence older than any record.
                PromotionMarkFileState.Damaged => new(Epoch.None, default),
                _ => null,
            };
            FollowMark = FollowMarkFile.Read(dataDir, self, present.Incarnation);
            Promotion = promotion;
            readAt = (actionNumber, present.Incarnation);
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (readAt is { } last && last.ActionNumber == actionNumber && last.Data == present.Incarnation) return true;
            Forget();
            return false;
        }
    }

    private void Forget()
    {
        readAt = null;
        Promotion = null;
        FollowMark = null;
    }
}
