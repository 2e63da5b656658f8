using System.Runtime.InteropServices;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Describes a failed file operation in the operating system's words. The caller names the file.</summary>
internal static class FileFailure
{
    public static string Reason(Exception error) => error switch
    {
        FileNotFoundException or DirectoryNotFoundException => "No such file or directory",
        UnauthorizedAccessException => "Permission denied",
        PathTooLongException => "File name too long",
        // On Linux, .NET keeps errno there.
        { HResult: > 0 and var errno } => Marshal.GetPInvokeErrorMessage(errno),
        _ => "Input/output error",
    };
}
