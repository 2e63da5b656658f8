using System.Runtime.InteropServices;

namespace Patroni.Raft.Linux;

/// <summary>Calls of the C library that the setup of a node needs.</summary>
public static partial class HostCalls
{
    // LC_CTYPE_MASK | LC_COLLATE_MASK
    private const int TypeAndCollation = 0x9;

    /// <summary>Whether a locale is installed.</summary>
    public static bool HasLocale(string name)
    {
        nint locale = NewLocale(TypeAndCollation, name, 0);
        if (locale != 0) FreeLocale(locale);
        return locale != 0;
    }

    /// <summary>Whether this user may create files in a directory.</summary>
    public static bool MayWrite(string directory) => Libc.Access(directory, 3) == 0;

    /// <summary>Whether this process may write to a file. The file is not opened, because that would start a watchdog.</summary>
    public static bool MayWriteFile(string file) => Libc.Access(file, 2) == 0;

    /// <summary>Sends SIGTERM.</summary>
    public static void Terminate(int process) => Libc.Kill(process, Libc.SigTerm);

    /// <summary>Replaces this process with a program.</summary>
    /// <param name="arguments">The program's path, then its arguments.</param>
    /// <param name="environment">All variables, as NAME=VALUE.</param>
    /// <returns>The error, because a success does not return.</returns>
    public static IOException Execute(IReadOnlyList<string> arguments, IEnumerable<string> environment)
    {
        _ = ExecVe(arguments[0], [.. arguments, null], [.. environment, null]);
        return new($"cannot execute {arguments[0]}: {Libc.Describe(Libc.LastError)}");
    }

    [LibraryImport("libc", EntryPoint = "newlocale", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint NewLocale(int categories, string name, nint basis);

    [LibraryImport("libc", EntryPoint = "freelocale")]
    private static partial void FreeLocale(nint locale);

    [LibraryImport("libc", EntryPoint = "execve", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial int ExecVe(string path, string?[] arguments, string?[] environment);
}
