using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.Win32.SafeHandles;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>
/// Describes the result of <c>pg_upgrade --link</c>, so that a standby can build the same directory from its own files. A file that
/// pg_upgrade has linked is named with its old path, unless it has changed. Every other file is included.
/// The SHA-256 of all that ends the manifest.
/// </summary>
public static partial class UpgradeManifest
{
    private const int PageBytes = 8192, PageHeaderBytes = 24;

    /// <summary>Clients wait for the manifest. If more bytes of linked files have changed, the standbys are cloned instead.</summary>
    private const long MostChangedBytes = 256 << 20;

    /// <summary>The used length of a changed file that is not included. No file of a standby matches it.</summary>
    private const long Unusable = -1;

    /// <summary>
    /// The catalogs of all databases are nearly equal, so the window of 128 MB must span a whole database. Level 3 finds
    /// such distant matches. Long-distance matching gives a similar size, but takes up to five times as long.
    /// </summary>
    private static readonly ZstandardCompressionOptions Compression = new() { Quality = 3, WindowLog2 = 27 };

    /// <summary>The entries after <c>Compressed</c> are one Zstandard frame.</summary>
    private enum Entry : byte { End, Directory, Tablespace, Content, Link, Compressed }

    /// <summary>The files of the old cluster that pg_upgrade may link.</summary>
    internal static IEnumerable<string> RelationFiles(UpgradeLayout layout, int from) => Walk(layout.Data, "base", from)
        .Concat(Walk(layout.Data, "pg_tblspc", from)).Where(static entry => entry.Kind == Entry.Content).Select(static entry => entry.Path);

    /// <summary>Writes the manifest of the staged directory.</summary>
    internal static void Write(UpgradeLayout layout, ReusableFiles reusable, ControlData control, CancellationToken cancellation)
    {
        using var file = new FileStream(layout.ManifestFile, FileMode.Create, FileAccess.ReadWrite, FileShare.Read, 1 << 20);
        using var header = new BinaryWriter(file, Encoding.UTF8, leaveOpen: true);
        header.Write(control.SystemIdentifier);
        header.Write((byte)Entry.Compressed);
        using (var entries = new BinaryWriter(new ZstandardStream(file, Compression, leaveOpen: true)))
            WriteEntries(entries, layout, reusable, control, cancellation);
        file.Position = 0;
        file.Write(SHA256.HashData(file));
    }

    private static void WriteEntries(
        BinaryWriter writer, UpgradeLayout layout, ReusableFiles reusable, ControlData control, CancellationToken cancellation)
    {
        long changedBytes = 0;
        IEnumerable<string> tops = Directory.GetDirectories(layout.Staged).Select(static path => Path.GetFileName(path));
        foreach ((string path, Entry kind) in tops.SelectMany(top => Walk(layout.Staged, top, control.MajorVersion)).Append(("PG_VERSION", Entry.Content)))
        {
            cancellation.ThrowIfCancellationRequested();
            string full = Path.Combine(layout.Staged, path);
            if (kind != Entry.Content) Begin(kind, path);
            // A standby has only the initialization fork of an unlogged relation.
            else if (Relation().Match(full) is { Success: true } relation && File.Exists(relation.Groups[1].Value + "_init")) continue;
            else if (new FileInfo(full) is var linked && reusable.Find(linked) is (string source, bool hasChanged)
                && (!hasChanged || (changedBytes += linked.Length) > MostChangedBytes))
            {
                Begin(Entry.Link, path);
                writer.Write(source);
                writer.Write(hasChanged ? Unusable : IsMap(path) ? 0 : UsedLength(full));
            }
            else WriteContent(path, full, long.MaxValue);
        }
        // The standby starts at this checkpoint, and the rest of the segment is empty.
        ulong segmentBytes = (ulong)control.WalSegmentSizeBytes, end = control.CheckpointLocation.Value + PageBytes;
        for (ulong segment = control.CheckpointLocation.Value / segmentBytes; segment <= end / segmentBytes; segment++)
        {
            string path = $"pg_wal/{control.CheckpointTimeline.Value:X8}{(segment * segmentBytes) >> 32:X8}{(uint)(segment * segmentBytes) / segmentBytes:X8}";
            if (File.Exists(Path.Combine(layout.Staged, path))) WriteContent(path, Path.Combine(layout.Staged, path), (long)(end - (segment * segmentBytes)));
        }
        writer.Write((byte)Entry.End);

        void Begin(Entry kind, string path)
        {
            writer.Write((byte)kind);
            writer.Write(path);
        }

        void WriteContent(string path, string full, long limit)
        {
            using FileStream content = File.OpenRead(full);
            Begin(Entry.Content, path);
            writer.Write(content.Length);
            writer.Write(Math.Min(limit, content.Length));
            Copy(content, Math.Min(limit, content.Length), writer.Write);
        }
    }

    /// <summary>Checks that a manifest is complete, and that it describes the cluster with this system identifier.</summary>
    /// <exception cref="IOException">It is not.</exception>
    public static void Verify(string manifest, ulong system)
    {
        using FileStream file = File.OpenRead(manifest);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        using var reader = new BinaryReader(file);
        Copy(file, file.Length - SHA256.HashSizeInBytes, hash.AppendData);
        if (!reader.ReadBytes(SHA256.HashSizeInBytes).AsSpan().SequenceEqual(hash.GetHashAndReset())) throw new IOException("the manifest is damaged");
        file.Position = 0;
        if (reader.ReadUInt64() != system) throw new IOException("the manifest belongs to another upgrade");
    }

    /// <summary>Builds the staged directory of a standby. The old files are not changed.</summary>
    /// <exception cref="IOException">The standby's files differ from the primary's, or the disk fails.</exception>
    internal static void Build(UpgradeLayout layout, ulong system, CancellationToken cancellation)
    {
        Verify(layout.ManifestFile, system);
        UnixFileMode directoryMode = File.GetUnixFileMode(layout.Data);
        Directory.CreateDirectory(layout.Staged, directoryMode);
        if (layout.StagedWal is { } wal)
            Directory.CreateSymbolicLink(Path.Combine(layout.Staged, "pg_wal"), Directory.CreateDirectory(wal, directoryMode).FullName);
        using var reader = new BinaryReader(File.OpenRead(layout.ManifestFile));
        reader.ReadUInt64();
        BuildEntries(reader, layout, cancellation);
        layout.SyncStaged();
    }

    private static void BuildEntries(BinaryReader reader, UpgradeLayout layout, CancellationToken cancellation)
    {
        UnixFileMode directoryMode = File.GetUnixFileMode(layout.Data), fileMode = DataFileMode.Of(layout.Data);
        for (Entry kind; (kind = (Entry)reader.ReadByte()) != Entry.End; cancellation.ThrowIfCancellationRequested())
        {
            if (kind == Entry.Compressed)
            {
                using var entries = new BinaryReader(new ZstandardStream(reader.BaseStream, CompressionMode.Decompress));
                BuildEntries(entries, layout, cancellation);
                return;
            }
            string path = ReadPath(reader), target = Path.Combine(layout.Staged, path);
            switch (kind)
            {
                case Entry.Directory:
                    Directory.CreateDirectory(target, directoryMode);
                    break;
                case Entry.Tablespace:
                    Directory.CreateSymbolicLink(target, new FileInfo(Path.Combine(layout.Data, path)).LinkTarget
                        ?? throw new IOException($"{path} is not a link"));
                    break;
                case Entry.Content:
                    using (var content = new FileStream(target,
                        new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = fileMode }))
                    {
                        content.SetLength(reader.ReadInt64());
                        Copy(reader.BaseStream, reader.ReadInt64(), content.Write);
                    }
                    break;
                default:
                    Link(Path.Combine(layout.Data, ReadPath(reader)), target, reader.ReadInt64());
                    break;
            }
        }
    }

    /// <summary>
    /// The length of a relation file without the empty pages at its end. PostgreSQL extends files without writing WAL, so those pages
    /// may be missing on a standby. An empty page has no LSN and no line pointers (bufpage.h).
    /// </summary>
    internal static long UsedLength(string path)
    {
        using SafeFileHandle file = File.OpenHandle(path);
        Span<byte> header = stackalloc byte[PageHeaderBytes];
        long length = RandomAccess.GetLength(file);
        while (length >= PageBytes && RandomAccess.Read(file, header, length - PageBytes) == PageHeaderBytes
            && BinaryPrimitives.ReadUInt64LittleEndian(header) == 0 && BitConverter.ToUInt16(header[12..]) <= PageHeaderBytes)
            length -= PageBytes;
        return length;
    }

    private static void Link(string source, string target, long usedLength)
    {
        if (usedLength == Unusable) throw new IOException($"the primary's copy of {source} changed after the shutdown checkpoint");
        // A standby keeps its own free space map and visibility map, and may lack a segment that has no rows yet.
        if (!File.Exists(source) && usedLength == 0 && (IsMap(source) || Path.HasExtension(source))) return;
        if (!IsMap(source) && UsedLength(source) is var own && own != usedLength)
            throw new IOException($"{source} has {own} bytes here, and {usedLength} on the primary");
        if (Libc.Link(source, target) != 0) throw new IOException($"cannot link {source} to {target}: {Libc.Describe(Libc.LastError)}");
    }

    /// <summary>Lists a directory and its content. Of a tablespace, only the directory of one version counts.</summary>
    private static IEnumerable<(string Path, Entry Kind)> Walk(string root, string directory, int major)
    {
        if (directory == "pg_upgrade_output.d") yield break;
        bool isTablespace = Path.GetDirectoryName(directory) == "pg_tblspc";
        yield return (directory, isTablespace && new FileInfo(Path.Combine(root, directory)).LinkTarget is not null ? Entry.Tablespace : Entry.Directory);
        if (directory is "pg_replslot" or "pg_stat" or "pg_stat_tmp" or "pg_dynshmem") yield break;
        foreach (FileSystemInfo entry in new DirectoryInfo(Path.Combine(root, directory)).EnumerateFileSystemInfos(isTablespace ? $"PG_{major}_*" : "*"))
        {
            string path = $"{directory}/{entry.Name}";
            if (entry is DirectoryInfo)
                foreach ((string, Entry) inner in Walk(root, path, major)) yield return inner;
            else if (!path.StartsWith("pg_wal/", StringComparison.Ordinal) && entry.Name != "pg_internal.init") yield return (path, Entry.Content);
        }
    }

    private static string ReadPath(BinaryReader reader) => reader.ReadString() is var path && !Path.IsPathRooted(path) && !path.Split('/').Contains("..")
        ? path : throw new IOException("the manifest names a file outside of the data directory");

    private static void Copy(Stream from, long bytes, Action<byte[], int, int> write)
    {
        byte[] buffer = ArrayPool<byte>.Shared.Rent(1 << 18);
        for (int count; bytes > 0; bytes -= count)
        {
            from.ReadExactly(buffer, 0, count = (int)Math.Min(bytes, buffer.Length));
            write(buffer, 0, count);
        }
        ArrayPool<byte>.Shared.Return(buffer);
    }

    private static bool IsMap(string path) => Relation().Match(path).Groups[2].Success;

    [GeneratedRegex(@"^(.*/\d+)(_fsm|_vm)?(?:\.\d+)?$")]
    private static partial Regex Relation();
}
