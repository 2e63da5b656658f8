using System.Globalization;
using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Guard.Protocol;

/// <summary>
/// The deadline of the held lease, for the guard and for the next life of the agent on this boot of the machine: PostgreSQL may go on as primary until then.
/// <para>
/// One page that is allocated once and then overwritten in place, so that a full file system takes nothing away. Two slots are written in turn, each with a
/// number that only grows, a checksum, the boot's id and CLOCK_BOOTTIME: a reader takes the newest whole one, and a write that was torn leaves the one before.
/// Not flushed: it need not outlive the kernel.
/// </para>
/// </summary>
public sealed class LeaseFile
{
    private const int SlotBytes = 512, Slots = 2, FileBytes = 4096;
    private readonly GuardFiles files;
    private volatile string problem = "";

    /// <summary>The file of a data directory.</summary>
    public LeaseFile(string dataDir) : this(new GuardFiles(dataDir)) { }

    /// <summary>The file among others of an instance, which may move to another place.</summary>
    public LeaseFile(GuardFiles files) => this.files = files;

    /// <summary>Why the last lease could not be written; empty when it was.</summary>
    public string Problem => problem;

    /// <summary>
    /// Writes the deadline; null ends the one that is there. A missing directory is made anew. What could not be written is told by <see cref="Problem"/>:
    /// the guard hears of every lease besides, and the next life of the agent asks the guard.
    /// </summary>
    /// <returns>Whether no lease that lasts longer is left in the file.</returns>
    public bool Write(HeldLease? lease)
    {
        for (int attempt = 0; ; attempt++)
        {
            try
            {
                Put(lease);
                problem = "";
                return true;
            }
            catch (DirectoryNotFoundException) when (lease is null)
            {
                return true;
            }
            catch (DirectoryNotFoundException error)
            {
                if (attempt == 0 && files.Prepare() is null) continue;
                problem = ErrorText.Of(error);
                return true;
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                problem = ErrorText.Of(error);
                return IsAtMost(lease) || Discard();
            }
        }
    }

    /// <summary>
    /// Reads the deadline; null when there is none, it is damaged, or it is of another boot. Throws nothing and takes a spare descriptor where there is no
    /// other: who asks is about to fence, and a renewal must not be overlooked for want of one.
    /// </summary>
    public unsafe HeldLease? Read()
    {
        int fd;
        fixed (byte* path = Encoding.UTF8.GetBytes(files.Lease + "\0")) fd = SpareDescriptors.Open(-1, path, Libc.ORdonly);
        if (fd < 0) return null;
        byte[] content = new byte[SlotBytes * Slots];
        int length = 0;
        nint read;
        fixed (byte* into = content)
            while (length < content.Length && (read = Libc.Read(fd, into + length, (nuint)(content.Length - length))) > 0) length += (int)read;
        Libc.Close(fd);
        SpareDescriptors.Refill();
        return Newest(content).Lease;
    }

    /// <summary>The text of a slot; number 0 is the form that versions before the slots wrote and read.</summary>
    internal static string Format(HeldLease? lease, string bootId, long number = 0)
    {
        string end = lease is null ? "-" : lease.Unbounded ? "1" : "0";
        string body = string.Create(CultureInfo.InvariantCulture,
            $"{bootId} {lease?.Epoch.Generation ?? 0} {lease?.Epoch.Index ?? 0} {lease?.DeadlineMs ?? 0} {end}");
        if (number > 0) body = string.Create(CultureInfo.InvariantCulture, $"{body} {number}");
        return $"{body} {Checksum(body)}";
    }

    internal static HeldLease? Parse(string text, string bootId) => ParseSlot(text, bootId) is { } slot ? slot.Lease : null;

    private static (HeldLease? Lease, long Number)? ParseSlot(string text, string bootId)
    {
        string[] fields = text.Split(' ');
        long number = 0;
        if (fields.Length is not (6 or 7) || fields[0] != bootId || Checksum(string.Join(' ', fields[..^1])) != fields[^1]) return null;
        if (fields.Length == 7 && !long.TryParse(fields[5], NumberStyles.None, CultureInfo.InvariantCulture, out number)) return null;
        if (fields[4] == "-") return (null, number);
        return uint.TryParse(fields[1], NumberStyles.None, CultureInfo.InvariantCulture, out uint generation)
            && long.TryParse(fields[2], NumberStyles.None, CultureInfo.InvariantCulture, out long index)
            && long.TryParse(fields[3], NumberStyles.None, CultureInfo.InvariantCulture, out long deadline)
            && fields[4] is "0" or "1"
            ? (new(new(generation, index), deadline, fields[4] == "1"), number)
            : null;
    }

    private void Put(HeldLease? lease)
    {
        if (lease is null && !File.Exists(files.Lease)) return;
        using Microsoft.Win32.SafeHandles.SafeFileHandle file =
            File.OpenHandle(files.Lease, lease is null ? FileMode.Open : FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        long length = RandomAccess.GetLength(file);
        // Allocated while there is room; whoever writes later needs none.
        if (length < FileBytes) RandomAccess.Write(file, new byte[FileBytes - length], length);
        (_, long number, int slot) = Newest(Load(file));
        byte[] bytes = new byte[SlotBytes];
        Encoding.UTF8.GetBytes(Format(lease, BootClock.BootId, number + 1), bytes);
        RandomAccess.Write(file, bytes, (slot + 1) % Slots * SlotBytes);
    }

    /// <summary>The newest whole slot: its lease, number and place; when there is none, the next is the first.</summary>
    private static (HeldLease? Lease, long Number, int Slot) Newest(byte[] content)
    {
        (HeldLease? Lease, long Number, int Slot) newest = (null, -1, Slots - 1);
        for (int slot = 0; slot < Slots; slot++)
        {
            ReadOnlySpan<byte> bytes = content.AsSpan(slot * SlotBytes, SlotBytes);
            int end = bytes.IndexOf((byte)0);
            if (ParseSlot(Encoding.UTF8.GetString(end < 0 ? bytes : bytes[..end]), BootClock.BootId) is { } found && found.Number > newest.Number)
                newest = (found.Lease, found.Number, slot);
        }
        return newest with { Number = Math.Max(0, newest.Number) };
    }

    private byte[] Load()
    {
        using Microsoft.Win32.SafeHandles.SafeFileHandle file = File.OpenHandle(files.Lease, FileMode.Open, FileAccess.Read,
            FileShare.ReadWrite | FileShare.Delete);
        return Load(file);
    }

    private static byte[] Load(Microsoft.Win32.SafeHandles.SafeFileHandle file)
    {
        byte[] content = new byte[SlotBytes * Slots];
        int length = 0, read;
        while (length < content.Length && (read = RandomAccess.Read(file, content.AsSpan(length), length)) > 0) length += read;
        return content;
    }

    /// <summary>Whether what is left in the file promises no more than a lease: then it may stay, a life that finds it fences early at worst.</summary>
    private bool IsAtMost(HeldLease? lease)
    {
        try
        {
            return Newest(Load()).Lease is not { } left
                || lease is not null && left.Epoch == lease.Epoch && (lease.Unbounded || !left.Unbounded && left.DeadlineMs <= lease.DeadlineMs);
        }
        catch (FileNotFoundException)
        {
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private bool Discard()
    {
        try
        {
            File.Delete(files.Lease);
            return true;
        }
        catch (DirectoryNotFoundException)
        {
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static string Checksum(string body) => StableHash.Of(Encoding.UTF8.GetBytes(body)).ToString("x16", CultureInfo.InvariantCulture);
}
