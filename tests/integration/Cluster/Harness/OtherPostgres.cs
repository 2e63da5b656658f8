using System.Collections.Concurrent;
using System.Globalization;
using Patroni.Raft.IntegrationTests.Api;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>PostgreSQL of other major versions, unpacked beside the machine's own by <c>packaging/test-postgres</c>, once a run.</summary>
internal static class OtherPostgres
{
    private static readonly ConcurrentDictionary<int, Lazy<Task<string>>> Unpacked = new();

    /// <summary>Whether <c>packaging/test-postgres</c> knows where to get it: 14 and 16 come by a program that not every machine has.</summary>
    public static bool CanBeHad(int major) => major is not (14 or 16) || IsInstalled(major) || HasMicromamba;

    public static bool HasMicromamba =>
        Environment.GetEnvironmentVariable("PATH")!.Split(':').Any(static directory => File.Exists(Path.Combine(directory, "micromamba")));

    /// <summary>The directory of its programs. A version that cannot be had fails the test with the reason.</summary>
    public static Task<string> BinariesAsync(int major) => Unpacked.GetOrAdd(major, static version => new(() => UnpackAsync(version))).Value;

    /// <summary>The programs of conda-forge's build, whose libraries differ from Debian's.</summary>
    public static Task<string> CondaBinariesAsync(int major) => UnpackAsync(major, "conda");

    private static async Task<string> UnpackAsync(int major, params string[] source)
    {
        if (source is [] && IsInstalled(major)) return Installed(major);
        string number = major.ToString(CultureInfo.InvariantCulture);
        Printed result = await Product.RunProgramAsync(Path.GetTempPath(), Path.Combine(Repository.Root, "packaging", "test-postgres"),
            [number, Path.Combine(Path.GetTempPath(), "pg" + number + string.Concat(source)), .. source], 1800);
        return result.ExitCode == 0 ? result.Output.Trim() : throw new InvalidOperationException(result.Error.Trim());
    }

    private static string Installed(int major) => string.Create(CultureInfo.InvariantCulture, $"/usr/lib/postgresql/{major}/bin");

    private static bool IsInstalled(int major) => File.Exists(Path.Combine(Installed(major), "initdb"));
}
