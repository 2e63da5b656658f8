using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// Writes and flushes a small file in some directories again and again, on a thread of its own: a disk that hangs holds up this thread and
/// nothing else. Judges nothing; <see cref="DiskHealth"/> does.
/// </summary>
public sealed class DiskProbe : IDisposable
{
    /// <summary>Name of the file in every probed directory.</summary>
    public const string FileName = AttachedDirectories.ProbeName;

    // ENFILE and EMFILE say nothing of the disk.
    private const int TooManyOpen = 23, TooManyHere = 24;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private readonly Func<IReadOnlyList<string>> directories;
    private readonly Action ended;
    private readonly ManualResetEventSlim disposed = new(false, spinCount: 0);
    private volatile DiskProbeResult latest = DiskProbeResult.None;

    /// <summary>Starts probing.</summary>
    /// <param name="directories">Asked before every probe; none means that there is nothing to probe now.</param>
    /// <param name="ended">Called after every probe that is not plain (<see cref="DiskProbeResult.IsPlain"/>), and those that may end its trouble.</param>
    public DiskProbe(Func<IReadOnlyList<string>> directories, Action ended)
    {
        this.directories = directories;
        this.ended = ended;
        new Thread(Run) { IsBackground = true, Name = "disk-probe" }.Start();
    }

    /// <summary>The directory with the links to tablespaces, whose disks are probed for hangs only; null for none.</summary>
    public Func<string>? Tablespaces { get; init; }

    /// <summary>The size of a WAL segment, if the first directory is pg_wal; 0 while it is not known.</summary>
    public Func<long>? SegmentBytes { get; init; }

    /// <summary>The latest probe, under way or ended.</summary>
    public DiskProbeResult Latest => latest;

    /// <summary>Ends it; a thread that hangs in the kernel is left behind.</summary>
    public void Dispose() => disposed.Set();

    private void Run()
    {
        // Good probes that the loop must not miss: they part two failures, and end trouble.
        int counted = 0;
        while (!disposed.Wait(Interval))
        {
            IReadOnlyList<string> where = directories();
            if (where.Count == 0) continue;
            DiskProbeResult before = latest;
            latest = new(BootClock.NowMs, null, -1, "");
            try
            {
                (long free, string error) = Probe(where, out long? first);
                if (first is { } wal && SegmentBytes is not null) latest = latest with { WalFreeBytes = wal, SegmentBytes = SegmentBytes() };
                if (where is [var walDirectory, var dataDirectory]) latest = latest with { Volumes = Measure(walDirectory, dataDirectory) };
                if (Tablespaces?.Invoke() is { } links) ProbeTablespaces(links);
                latest = latest with { EndedMs = BootClock.NowMs, FreeBytes = free, Error = error };
            }
            catch (IOException error) when (error.HResult is TooManyHere or TooManyOpen)
            {
                // It was not asked, and what it said last stands.
                latest = before;
            }
            if (!latest.IsPlain) counted = DiskHealth.SuccessesToHealth;
            else if (counted > 0) counted--;
            else continue;
            ended();
        }
    }

    private static (VolumeSpace, VolumeSpace)? Measure(string wal, string data)
    {
        static VolumeSpace Of(DriveInfo drive) => new(drive.AvailableFreeSpace, drive.TotalSize);
        try
        {
            return (Of(new(wal)), Of(new(data)));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static (long Free, string Error) Probe(IReadOnlyList<string> where, out long? firstFree)
    {
        firstFree = null;
        long free = -1;
        foreach (string directory in where)
        {
            try
            {
                // Before the write: one that fails for want of space is a full disk, not a broken one.
                long here = new DriveInfo(directory).AvailableFreeSpace;
                firstFree ??= here;
                free = free < 0 ? here : Math.Min(free, here);
                using FileStream file = new(Path.Combine(directory, FileName), Options);
                file.Write(Content);
                DurableFile.FlushData(file.SafeFileHandle, file.Name);
            }
            catch (DirectoryNotFoundException)
            {
                // Removed meanwhile, to be cloned anew: nothing to probe.
            }
            catch (Exception error) when (error is IOException { HResult: not (TooManyHere or TooManyOpen) } or UnauthorizedAccessException
                or NotSupportedException)
            {
                return (free, ErrorText.Of(error));
            }
        }
        return (free, "");
    }

    /// <summary>
    /// A tablespace that is full or fails affects only its own tables, but one that hangs stops checkpoints and every backend that evicts its buffers. The file
    /// is unlinked before it is written, because a clone needs the location empty.
    /// </summary>
    private static void ProbeTablespaces(string links)
    {
        string[] locations = [];
        Ignoring(() => locations = [.. Directory.EnumerateFileSystemEntries(links).Where(static entry => new FileInfo(entry).LinkTarget is not null)]);
        foreach (string location in locations)
        {
            Ignoring(() =>
            {
                using FileStream file = new(Path.Combine(location, FileName), Options);
                File.Delete(file.Name);
                file.Write(Content);
                DurableFile.FlushData(file.SafeFileHandle, file.Name);
            });
        }

        static void Ignoring(Action probe)
        {
            try
            {
                probe();
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // The disk answered.
            }
        }
    }

    private static readonly FileStreamOptions Options = new()
    {
        Mode = FileMode.OpenOrCreate, Access = FileAccess.Write, Share = FileShare.ReadWrite, BufferSize = 0,
        UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
    };
    private static readonly byte[] Content = new byte[4096];
}
