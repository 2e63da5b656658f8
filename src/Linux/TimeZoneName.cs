using System.Runtime.InteropServices;

namespace Patroni.Raft.Linux;

/// <summary>The short name of the local time zone (UTC, CET, CEST), which .NET does not know and strftime(3) does.</summary>
public static unsafe partial class TimeZoneName
{
    // struct tm has 56 bytes in glibc and musl.
    private const int BrokenDownTime = 128, LongestName = 32;

    /// <summary>The name at a time; empty when there is none.</summary>
    public static string At(DateTimeOffset time)
    {
        long seconds = time.ToUnixTimeSeconds();
        byte* parts = stackalloc byte[BrokenDownTime], name = stackalloc byte[LongestName];
        return LocalTime(&seconds, parts) != null && Format(name, LongestName, "%Z", parts) > 0 ? Marshal.PtrToStringUTF8((nint)name)! : "";
    }

    [LibraryImport("libc", EntryPoint = "localtime_r")]
    private static partial void* LocalTime(long* seconds, byte* parts);

    [LibraryImport("libc", EntryPoint = "strftime", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nuint Format(byte* text, nuint size, string format, byte* parts);
}
