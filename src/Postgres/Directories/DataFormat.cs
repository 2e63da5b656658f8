namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// The properties in the control file that say how the pages and the WAL are read. A member may combine its own files
/// with another member's control file only if these are equal. Replication does not keep them equal, because
/// pg_checksums and pg_resetwal write no WAL. The other properties, such as the block size, never change after initdb,
/// so an equal system identifier covers them.
/// </summary>
/// <param name="Checksums">data_checksums, as SHOW prints it.</param>
/// <param name="WalSegmentSize">wal_segment_size, as SHOW prints it.</param>
public sealed record DataFormat(string Checksums, string WalSegmentSize)
{
    /// <summary>The names of the parameters.</summary>
    public const string ChecksumsName = "data_checksums", WalSegmentSizeName = "wal_segment_size";

    /// <summary>Where the manual says how to make the checksums of all members equal.</summary>
    public const string Procedure = "'Turn on data checksums' in docs/maintenance.md";

    /// <summary>The format of a data directory. A segment has between 1 MB and 1 GB.</summary>
    public static DataFormat Of(ControlData control) => new(control.DataChecksums ? "on" : "off",
        control.WalSegmentSizeBytes == 1 << 30 ? "1GB" : $"{control.WalSegmentSizeBytes >> 20}MB");

    /// <summary>How this member differs from another server, or null if the formats are equal.</summary>
    /// <param name="other">The format of that server.</param>
    /// <param name="server">What the message calls that server.</param>
    public string? DifferenceFrom(DataFormat other, string server)
    {
        string? Compare(string name, string own, string theirs) =>
            own == theirs ? null : $"this member has {name} = {own}, but {server} has {name} = {theirs}";
        return Compare(ChecksumsName, Checksums, other.Checksums)
            ?? Compare(WalSegmentSizeName, WalSegmentSize, other.WalSegmentSize);
    }
}
