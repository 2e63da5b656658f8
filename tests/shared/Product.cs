using System.Diagnostics;

namespace Patroni.Raft.Tests.Shared;

/// <summary>The product as a process: the build beside the tests, or the native binary that PATRONI_RAFT_PRODUCT names.</summary>
internal static class Product
{
    public static string PostgresBinaries => Environment.GetEnvironmentVariable("PG_BIN_DIR") is { Length: > 0 } given ? given : "/usr/lib/postgresql/15/bin";

    /// <summary>Whether it is the native binary, which is there at once.</summary>
    public static bool IsNative => Environment.GetEnvironmentVariable("PATRONI_RAFT_PRODUCT") is { Length: > 0 };

    /// <summary>The program and what stands before its arguments.</summary>
    public static string[] Executable => Environment.GetEnvironmentVariable("PATRONI_RAFT_PRODUCT") is { Length: > 0 } native
        ? [native]
        : [Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet", Path.Combine(AppContext.BaseDirectory, "patroni-raft.dll")];

    /// <summary>The product as one program, to be called by links with other names.</summary>
    public static string Program =>
        Environment.GetEnvironmentVariable("PATRONI_RAFT_PRODUCT") is { Length: > 0 } native ? native : Path.Combine(AppContext.BaseDirectory, "patroni-raft");

    /// <summary>Reads a file of <c>packaging/</c> that the build has copied beside this assembly.</summary>
    public static string ReadShipped(string path) => File.ReadAllText(Path.Combine(AppContext.BaseDirectory, Path.GetFileName(path)));

    /// <summary>Starts it with its output appended to a file; the process is the product itself, not a shell around it.</summary>
    public static Process StartLogged(string directory, string log, params string[] arguments) => StartLogged(directory, log, [], arguments);

    /// <summary>Starts it by a command that ends in becoming the product.</summary>
    public static Process StartLogged(string directory, string log, IEnumerable<string> prefix, params string[] arguments) =>
        StartProgramLogged(directory, log, [.. prefix, .. Executable, .. arguments]);

    /// <summary>Starts any program in the same way.</summary>
    public static Process StartProgramLogged(string directory, string log, string[] command) =>
        Process.Start(Prepare(directory, "/bin/sh", Shell.Logged(log, command)))!;

    /// <summary>Runs it to its end.</summary>
    public static Task<Printed> RunAsync(string directory, IEnumerable<string> arguments, int seconds = Wait.Seconds) =>
        RunProgramAsync(directory, Executable[0], [.. Executable[1..], .. arguments], seconds);

    /// <summary>Runs a program to its end.</summary>
    public static Task<Printed> RunProgramAsync(string directory, string program, IReadOnlyList<string> arguments, int seconds = Wait.Seconds) =>
        Shell.ToEndAsync(Prepare(directory, program, arguments), "", seconds);

    internal static ProcessStartInfo Prepare(string directory, string file, IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo(file, arguments) { WorkingDirectory = directory };
        // Several agents and a test share few cores.
        start.Environment["DOTNET_gcServer"] = "0";
        // A killed runtime would leave its diagnostic pipes behind.
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        start.Environment["DOTNET_TieredPGO"] = "0";
        start.Environment["HOME"] = start.Environment["TMPDIR"] = directory;
        return start;
    }
}
