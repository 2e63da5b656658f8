using System.Collections;
using System.Collections.Immutable;

namespace Patroni.Raft.Guard.Client;

/// <summary>How to start a guard.</summary>
/// <param name="File">The program.</param>
/// <param name="Arguments">What stands before the verb.</param>
public sealed record GuardCommand(string File, ImmutableArray<string> Arguments)
{
    /// <summary>The program that this process runs.</summary>
    public static GuardCommand ThisProgram()
    {
        string file = Environment.ProcessPath ?? "/proc/self/exe";
        // Started as "dotnet program.dll": the runtime is the executable, the program its first argument.
        return Path.GetFileNameWithoutExtension(file) == "dotnet" ? new(file, [Environment.GetCommandLineArgs()[0]]) : new(file, []);
    }

    /// <summary>A small heap, no helper threads, and what the runtime needs to be found.</summary>
    /// <param name="pageSize">The kernel's page size in bytes.</param>
    internal static Dictionary<string, string> Surroundings(int pageSize)
    {
        Dictionary<string, string> environment = [];
        foreach (DictionaryEntry entry in Environment.GetEnvironmentVariables())
            if (entry is { Key: string name, Value: string value } && (name.StartsWith("DOTNET_", StringComparison.Ordinal) || name == "RUNTIME_DIRECTORY"))
                environment[name] = value;
        environment["DOTNET_gcServer"] = environment["DOTNET_gcConcurrent"] = "0";
        // Hexadecimal without a prefix: a native binary does not read the other form, and says nothing (measured).
        // With the larger pages of some arm64 kernels, .NET 10 crashes at its start if the limit is this small.
        if (pageSize == 4096) environment["DOTNET_GCHeapHardLimit"] = "2000000";
        // The budget too, which otherwise grows to megabytes: a look at all processes of a machine allocates, and a guard lives for months.
        environment["DOTNET_GCgen0size"] = environment["DOTNET_GCgen0MaxBudget"] = "40000";
        environment["DOTNET_EnableDiagnostics"] = "0";
        // A build that is compiled at run time would start a thread to compile better, which fails without descriptors and then takes the process with it
        // (measured).
        environment["DOTNET_TieredCompilation"] = "0";
        return environment;
    }
}
