using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Storage;

namespace Patroni.Raft.Raft.NonVoters;

/// <summary>
/// The file <c>non-voter.raft</c>: a committed entry at which this node was no voter. Member lists up to that entry give
/// the node no vote, because they may name an earlier Raft directory at the same address, whose votes are forgotten.
/// </summary>
/// <param name="Index">The index of the entry; -1 on a voter that has only asked to give up its vote.</param>
/// <param name="Term">The term of the entry.</param>
/// <param name="Voters">The voters at that entry.</param>
internal sealed record NonVoterMark(long Index, long Term, GroupConfiguration Voters)
{
    public const string FileName = "non-voter.raft";
    private const byte Version = 1;

    public static NonVoterMark Requested { get; } = new(-1, 0, GroupConfiguration.Empty);

    /// <summary>Whether a log reaches the entry. A shorter log must not take part in Raft elections.</summary>
    public bool IsIn(LogStore store) => Index <= store.SnapshotIndex || store.TermAt(Index) == Term;

    /// <exception cref="LogDamagedException">The file is damaged or has a newer format.</exception>
    public static NonVoterMark? Load(ILogDirectory directory)
    {
        if (!directory.Exists(FileName)) return null;
        try
        {
            byte[] file = directory.ReadAll(FileName);
            var reader = new ByteReader(file);
            if (reader.UInt32() != Crc32C.Compute(file.AsSpan(4))) throw new InvalidDataException("the checksum is wrong");
            if (reader.Byte() != Version) throw new InvalidDataException("a newer version wrote the file");
            return Read(ref reader);
        }
        catch (Exception e) when (e is InvalidDataException or FormatException)
        {
            throw new LogDamagedException($"{Path.Combine(directory.Path, FileName)} cannot be read: {ErrorText.Of(e)}.");
        }
    }

    public void Save(ILogDirectory directory)
    {
        var body = new ByteWriter();
        body.Byte(Version);
        Write(body);
        var file = new ByteWriter();
        file.UInt32(Crc32C.Compute(body.Written));
        file.Raw(body.Written);
        AtomicFile.Write(directory, FileName, file.ToArray());
    }

    public static NonVoterMark Read(ref ByteReader reader) =>
        new(reader.Int64(), reader.Int64(), GroupConfiguration.Decode(reader.Block()));

    public void Write(ByteWriter writer)
    {
        writer.Int64(Index);
        writer.Int64(Term);
        writer.Block(Voters.Encoded.Span);
    }
}
