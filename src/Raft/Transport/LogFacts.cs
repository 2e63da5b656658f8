using Patroni.Raft.Raft.Log;

namespace Patroni.Raft.Raft.Transport;

/// <summary>What a node reports about its Raft log and the disk that holds it.</summary>
/// <param name="Term">The current term.</param>
/// <param name="LastTerm">The term of the last entry.</param>
/// <param name="LastIndex">The index of the last entry.</param>
/// <param name="FsyncTime">See <see cref="LogStore.RecentFsync"/>.</param>
/// <param name="IsBusy">The node is writing its log or restarting its consensus, and answers afterwards.</param>
internal sealed record LogFacts(long Term, long LastTerm, long LastIndex, TimeSpan FsyncTime, bool IsBusy)
{
    /// <summary>Whether this log is more up to date (Raft, section 5.4.1).</summary>
    public bool IsAheadOf(LogFacts other) => (LastTerm, LastIndex).CompareTo((other.LastTerm, other.LastIndex)) > 0;

    public static LogFacts Of(LogStore store, bool isRestarting)
    {
        long last = store.LastIndex;
        bool isBusy = isRestarting || store.WritingFor > TimeSpan.Zero;
        return new(store.Term.Term, store.TermAt(last) ?? 0, last, store.RecentFsync, isBusy);
    }

    public static LogFacts Read(ref ByteReader reader) =>
        new(reader.Int64(), reader.Int64(), reader.Int64(), TimeSpan.FromTicks(reader.Int64()), reader.Byte() != 0);

    public void Write(ByteWriter writer)
    {
        writer.Int64(Term);
        writer.Int64(LastTerm);
        writer.Int64(LastIndex);
        writer.Int64(FsyncTime.Ticks);
        writer.Byte(IsBusy ? (byte)1 : (byte)0);
    }
}
