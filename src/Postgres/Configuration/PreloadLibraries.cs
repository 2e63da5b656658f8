using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// Whether the libraries that parameters name are installed: one that is not keeps PostgreSQL from starting, or everybody from logging in (miscinit.c,
/// dfmgr.c), and the server looks for none of them when it reads its files. Whether a library that is there can be loaded is known only then.
/// </summary>
internal static partial class PreloadLibraries
{
    /// <summary>A parameter that names libraries.</summary>
    /// <param name="Name">Its name.</param>
    /// <param name="Consequence">What a missing library would do.</param>
    /// <param name="Directory">Where a library without a path is looked for; null for dynamic_library_path.</param>
    private sealed record Rule(string Name, string Consequence, string? Directory = null);

    /// <summary>The parameter that says where libraries without a path are.</summary>
    internal const string PathName = "dynamic_library_path";

    private static readonly Rule[] Rules =
    [
        new("shared_preload_libraries", "PostgreSQL would not start"),
        new("session_preload_libraries", "all logins would fail"),
        new("local_preload_libraries", "all logins would fail", "$libdir/plugins"),
        new("archive_library", "no WAL would be archived"),
    ];

    // Every installation of the server has it.
    private const string Landmark = "libpqwalreceiver.so";

    /// <summary>Whether a library is certainly installed with the server.</summary>
    internal static bool IsShipped(string name, string serverBinary, int majorVersion) =>
        DirectoryOf(serverBinary, majorVersion) is { } own && IsInstalled(name, [own], own);

    /// <summary>The parameters with the path of libraries that is in force, which people may have set in files of their own.</summary>
    internal static ImmutableSortedDictionary<string, string> WithPath(PostgresSettings settings, ImmutableSortedDictionary<string, string> parameters)
    {
        if (!Rules.Any(rule => parameters.ContainsKey(rule.Name))) return parameters;
        try
        {
            string? path = ServerLayers.ValueOf(settings, PathName, parameters.GetValueOrDefault(PathName));
            return path is null ? parameters : parameters.SetItem(PathName, path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return parameters;
        }
    }

    /// <summary>
    /// For every parameter with a missing library the refusal and what is left of its list; nothing when the server's libraries are not found where packages
    /// have them.
    /// </summary>
    /// <param name="parameters">Parameters, among them dynamic_library_path where it is set.</param>
    /// <param name="serverBinary">Path of <c>postgres</c>.</param>
    /// <param name="majorVersion">Its version.</param>
    internal static ImmutableArray<(RefusedParameter Refused, string Installed)> Check(
        IReadOnlyDictionary<string, string> parameters, string serverBinary, int majorVersion)
    {
        var missing = ImmutableArray.CreateBuilder<(RefusedParameter, string)>();
        string? own = null;
        foreach (Rule rule in Rules)
        {
            if (!parameters.TryGetValue(rule.Name, out string? list)) continue;
            own ??= DirectoryOf(serverBinary, majorVersion);
            if (own is null) break;
            if (Check(rule, list, parameters.GetValueOrDefault(PathName), own) is { } found) missing.Add(found);
        }
        return missing.ToImmutable();
    }

    private static (RefusedParameter Refused, string Installed)? Check(Rule rule, string list, string? searched, string own)
    {
        string[] names = [.. Name().Matches(list).Select(static name => name.Value.Trim()).Where(static name => name.Length > 0)];
        string[] directories =
            [.. (rule.Directory ?? searched ?? "$libdir").Split(':', StringSplitOptions.RemoveEmptyEntries).Select(directory => Expand(directory, own))];
        string[] missing = [.. names.Where(name => !IsInstalled(Unquote(name), directories, own))];
        if (missing.Length == 0) return null;
        IEnumerable<string> installed = directories.Where(Directory.Exists).SelectMany(static directory => Directory.EnumerateFiles(directory, "*.so"))
            .Select(static file => Path.GetFileNameWithoutExtension(file));
        string? near = SettingHints.Nearest(missing[0].Trim('"'), installed);
        string reason = $"{rule.Consequence}: the library {string.Join(", ", missing)} is not installed in {string.Join(", ", directories)}"
            + (near is not null ? $"; did you mean '{near}'?"
                // ALTER SYSTEM SET ... = 'a, b' asks for one library with a comma in its name.
                : missing.Any(static name => name.StartsWith('"') && name.Contains(',')) ?
                    "; remove the quotes around the list, which turn it into a single name"
                : "");
        return (new(rule.Name, reason), string.Join(", ", names.Except(missing)));
    }

    [GeneratedRegex("""\s*"(?:[^"]|"")*"|[^,]+""")]
    private static partial Regex Name();

    private static string Unquote(string name) => (name is ['"', .. var inner, '"'] ? inner.Replace("\"\"", "\"") : name).TrimEnd('/');

    private static bool IsInstalled(string name, string[] directories, string own)
    {
        // Relative to the data directory, which is not looked into.
        if (name.Contains('/') && name[0] is not ('/' or '$')) return true;
        IEnumerable<string> places = name.Contains('/') ? [Expand(name, own)] : directories.Select(directory => Path.Combine(directory, name));
        return places.Any(static place => File.Exists(place) || File.Exists(place + ".so"));
    }

    private static string Expand(string path, string own) => path.StartsWith("$libdir", StringComparison.Ordinal) ? own + path["$libdir".Length..] : path;

    /// <summary><c>$libdir</c> as the usual packages place it beside the program.</summary>
    private static string? DirectoryOf(string serverBinary, int majorVersion)
    {
        try
        {
            string program = File.ResolveLinkTarget(serverBinary, returnFinalTarget: true)?.FullName ?? serverBinary;
            string root = Path.GetDirectoryName(Path.GetDirectoryName(Path.GetFullPath(program))) ?? "/";
            string own = $"lib/postgresql{majorVersion}";
            string[] places = ["lib", "lib/postgresql", "lib64/pgsql", "lib/pgsql", "lib64", own, $"../{own}"];
            return places.Select(place => Path.GetFullPath(Path.Combine(root, place)))
                .FirstOrDefault(static place => File.Exists(Path.Combine(place, Landmark)));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
