using System.Globalization;
using System.Security.Cryptography;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// The incarnation of a data directory, kept in it together with the node's name, and whether the directory is managed: initialized, cloned, rewound or
/// adopted by this node's agent. A directory copied from another node carries that node's file, which does not count. One file, so that no life of a directory
/// begins without the mark.
/// </summary>
public static class DataIncarnation
{
    /// <summary>Name of the file in the data directory.</summary>
    public const string FileName = "patroni.raft.incarnation";
    private const string ManagedLine = "managed";
    private static readonly Lock marking = new();

    /// <summary>The directory's incarnation for this node; <see cref="Incarnation.None"/> when it has none yet.</summary>
    public static Incarnation Read(string dataDir, NodeName self) => Find(dataDir, self).Incarnation;

    /// <summary>The directory's incarnation; draws and stores one for a directory that has none, without saying that it is managed.</summary>
    public static Incarnation ReadOrDraw(string dataDir, NodeName self)
    {
        if (Read(dataDir, self) is { Value: not 0 } known) return known;
        Incarnation drawn = New();
        Store(dataDir, self, drawn, isManaged: false, "");
        return drawn;
    }

    /// <summary>Begins a new life, of a managed directory: after initdb, clone and rewind.</summary>
    public static Incarnation Draw(string dataDir, NodeName self)
    {
        Incarnation drawn = New();
        Store(dataDir, self, drawn, isManaged: true, "");
        return drawn;
    }

    /// <summary>
    /// Whether this node's agent has managed the directory in this life of it. Files that only a managed directory gets say so too: builds before the mark
    /// wrote them alone.
    /// </summary>
    public static bool IsManaged(string dataDir, NodeName self)
    {
        (Incarnation incarnation, bool isMarked, _) = Find(dataDir, self);
        if (isMarked || incarnation.Value == 0) return isMarked;
        return PromotionMarkFile.Read(dataDir, self, incarnation) is PromotionMarkFileState.Own or PromotionMarkFileState.Damaged
            || FollowMarkFile.Read(dataDir, self, incarnation) is not null
            || UnusedData.WasMarked(dataDir, self, incarnation);
    }

    /// <summary>The Raft group that manages the directory in this life of it; empty when that is not known.</summary>
    public static string GroupOf(string dataDir, NodeName self) => Find(dataDir, self).Group;

    /// <summary>
    /// Says durably that the directory is managed, in the life that it has. What it says of promotions in another Raft group goes: epochs are places in the
    /// log of one group, and would be taken for promotions that nobody recorded as soon as the log of this group is as long as the other's was.
    /// </summary>
    /// <param name="dataDir">The directory.</param>
    /// <param name="self">This node.</param>
    /// <param name="group">The id of the Raft group; empty when it is not known, which changes nothing about it.</param>
    /// <exception cref="IOException">It may not be on disk: nothing may be made writable, and no adoption proposed.</exception>
    public static void Mark(string dataDir, NodeName self, string group = "")
    {
        // Two who mark at once could take away what a promotion that began between them has written.
        lock (marking)
        {
            Incarnation incarnation = ReadOrDraw(dataDir, self);
            (_, bool isMarked, string former) = Find(dataDir, self);
            if (group.Length == 0) group = former;
            if (isMarked && group == former) return;
            if (former.Length > 0 && group != former)
            {
                PromotionMarkFile.Remove(dataDir);
                FollowMarkFile.Remove(dataDir);
            }
            Store(dataDir, self, incarnation, isManaged: true, group);
        }
    }

    /// <summary>
    /// Takes the mark away, of a directory that was not adopted after all, or whose cluster was removed. What it says of promotions stays: the same group may
    /// adopt it again, and remembers which of them were recorded.
    /// </summary>
    public static void Unmark(string dataDir, NodeName self)
    {
        lock (marking)
        {
            (Incarnation incarnation, bool isMarked, string group) = Find(dataDir, self);
            if (isMarked) Store(dataDir, self, incarnation, isManaged: false, group);
        }
    }

    private static (Incarnation Incarnation, bool IsMarked, string Group) Find(string dataDir, NodeName self)
    {
        string[]? lines = DurableFile.ReadOrNull(Path.Combine(dataDir, FileName))?.Split('\n');
        return lines is [var value, var node, .. var rest] && node == self.Value
            && ulong.TryParse(value, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong number) && number != 0
            ? (new(number), rest is [ManagedLine, ..], rest.Length > 1 ? rest[1] : "") : (Incarnation.None, false, "");
    }

    private static Incarnation New()
    {
        Span<byte> bytes = stackalloc byte[8];
        ulong value;
        do
        {
            RandomNumberGenerator.Fill(bytes);
            value = BitConverter.ToUInt64(bytes);
        }
        while (value == 0);
        return new(value);
    }

    private static void Store(string dataDir, NodeName self, Incarnation incarnation, bool isManaged, string group)
    {
        string managed = isManaged ? ManagedLine + "\n" : group.Length > 0 ? "\n" : "";
        DurableFile.Write(Path.Combine(dataDir, FileName),
            string.Create(CultureInfo.InvariantCulture, $"{incarnation.Value:x16}\n{self.Value}\n{managed}{(group.Length > 0 ? group + "\n" : "")}"),
            DataFileMode.Of(dataDir));
    }
}
