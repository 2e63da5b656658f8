using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Setup;

/// <summary>A PostgreSQL server that is installed on this machine.</summary>
/// <param name="BinDirectory">The directory of its programs.</param>
/// <param name="Major">Its major version.</param>
/// <param name="Minor">Its minor version, or 0 for a prerelease.</param>
public sealed partial record Installation(string BinDirectory, int Major, int Minor)
{
    /// <summary>The servers in the places of Debian, Red Hat and a source build, and in PATH. The newest is first.</summary>
    public static async Task<IReadOnlyList<Installation>> FindAsync(CancellationToken cancellation)
    {
        static IEnumerable<string> Below(string parent, string pattern) =>
            Directory.Exists(parent) ? Directory.EnumerateDirectories(parent, pattern).Select(static path => Path.Combine(path, "bin")) : [];

        string[] places =
        [
            .. Below("/usr/lib/postgresql", "*"), .. Below("/usr", "pgsql-*"), "/usr/local/pgsql/bin",
            .. (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Where(Path.IsPathRooted),
        ];
        Installation?[] found = await Task.WhenAll(places.Select(static place => Libc.RealPath(Path.Combine(place, "postgres")))
            .OfType<string>().Distinct().Select(program => ReadAsync(Path.GetDirectoryName(program)!, cancellation)));
        return [.. found.OfType<Installation>().OrderByDescending(static one => (one.Major, one.Minor))];
    }

    /// <summary>The server in a directory. Null if <c>postgres --version</c> cannot be run there.</summary>
    public static async Task<Installation?> ReadAsync(string binDirectory, CancellationToken cancellation)
    {
        ToolResult result = await Tool.RunAsync(
            new() { File = Path.Combine(binDirectory, "postgres"), Arguments = ["--version"], WorkingDirectory = "/", Environment = Tool.CLocale },
            TimeSpan.FromSeconds(30), cancellation: cancellation);
        return result.IsSuccess ? Parse(binDirectory, result.Output) : null;
    }

    /// <summary>The server whose program has printed this version. Null for any other text.</summary>
    internal static Installation? Parse(string binDirectory, string version) => VersionText().Match(version) is { Success: true } match
        ? new(binDirectory, int.Parse(match.Groups[1].Value), int.Parse("0" + match.Groups[2].Value))
        : null;

    /// <summary>The extensions that a server uses and that are not installed here. Null if their directory is not found.</summary>
    public IReadOnlyList<string>? MissingExtensions(ServerInventory server)
    {
        string[] places =
        [
            "../share", "../share/postgresql", "../share/pgsql", $"../../../../share/postgresql/{Major}", $"../../../share/postgresql{Major}",
            $"../../../../share/postgresql{Major}",
        ];
        string? directory = places.Select(place => Path.Combine(BinDirectory, place, "extension"))
            .FirstOrDefault(static place => File.Exists(Path.Combine(place, "plpgsql.control")));
        return directory is null ? null : [.. server.Extensions.Keys.Where(name => !File.Exists($"{directory}/{name}.control")).Order()];
    }

    /// <summary>One sentence for each parameter of a server that preloads a library which is not installed here.</summary>
    public IEnumerable<string> MissingLibraries(ServerInventory server) => PreloadLibraries
        .Check(server.Settings, Path.Combine(BinDirectory, "postgres"), Major).Select(static missing => missing.Refused.ToString());

    [GeneratedRegex(@"\(PostgreSQL\) (\d{1,3})(?:\.(\d{1,3}))?")]
    private static partial Regex VersionText();
}
