using System.Globalization;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>The directories of a node during a change of its major version. A path that names the version follows the version.</summary>
/// <param name="Old">The settings in effect.</param>
public sealed partial record UpgradeLayout(PostgresSettings Old)
{
    internal const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>The data directory itself, if <c>data_dir</c> is a symbolic link.</summary>
    internal string Data { get; } = Resolve(Old.DataDir);

    /// <summary>The working directory. Hard links require it to be on the file system of the data.</summary>
    internal string Work => Data + ".upgrade";

    /// <summary>The new data directory, until the switch.</summary>
    internal string Staged => Path.Combine(Work, "data");

    /// <summary>The manifest from which the standbys upgrade their files.</summary>
    public string ManifestFile => Path.Combine(Work, "manifest");

    /// <summary>The separate WAL directory, or null.</summary>
    internal string? Wal => Path.Combine(Data, "pg_wal") is var link && new FileInfo(link).LinkTarget is null ? null : Resolve(Path.Combine(Data, "pg_wal"));

    /// <summary>The new version's separate WAL directory until the switch, or null.</summary>
    internal string? StagedWal => Wal is { } wal ? wal + ".upgrade" : null;

    /// <summary>The name of each link in <c>pg_tblspc</c>, and its target.</summary>
    internal (string Name, string Location)[] Tablespaces => [.. AttachedDirectories.Links(Data).Where(static link => !link.IsWal)
        .Select(static link => (Path.GetFileName(link.Link), Path.TrimEndingDirectorySeparator(link.Target)))];

    /// <summary>Finds the programs of a major version.</summary>
    /// <param name="from">The version in use.</param>
    /// <param name="to">The wanted version.</param>
    /// <param name="named">The directory that the operator named, or null.</param>
    /// <param name="cancellation">Ends the search.</param>
    /// <exception cref="IOException">They are not installed.</exception>
    internal async Task<string> FindProgramsAsync(int from, int to, string? named, CancellationToken cancellation)
    {
        string[] places = named is not null
            ? [Path.TrimEndingDirectorySeparator(named)]
            : [.. new[] { Versioned(BinDir, from, to), $"/usr/lib/postgresql/{to}/bin", $"/usr/pgsql-{to}/bin" }.Distinct()];
        foreach (PostgresSettings candidate in places.Select(place => Old with { BinDir = place }))
            if (File.Exists(candidate.Binary("postgres")) && (await ServerBinaries.MajorVersionAsync(candidate, cancellation)).Version == to)
                return candidate.BinDir;
        throw new IOException($"PostgreSQL {to} was not found in {string.Join(" or ", places)}. Install it on every member"
            + (named is null ? ", or name its directory with --bin-dir" : ""));
    }

    /// <summary>The directory of the programs in use. A directory in PATH often has only links to them.</summary>
    internal string BinDir => Old.BinDir.Length > 0 ? Path.TrimEndingDirectorySeparator(Old.BinDir)
        : Path.GetDirectoryName(Resolve(Old.Binary("postgres"))) ?? "";

    /// <summary>The data directory and the separate configuration directory of another version. A path stays if a setting depends on it.</summary>
    internal (string Data, string? Config) PathsOf(int from, int to)
    {
        string? config = Old.ConfigDir is { } own ? Path.TrimEndingDirectorySeparator(own) : null;
        string settings = string.Join('\n', [.. Old.Parameters.Values, .. Old.AsPrimary.Parameters.Values, .. Old.AsReplica.Parameters.Values,
            .. Old.RecoveryConf.Values, .. Old.PgHba, Old.CustomConf ?? "", Old.CustomConf is { } custom ? UserFileTrial.Read(custom) : ""]);
        var files = new IncludedFiles(Old);
        bool CanMove(string path, string mentions) => Versioned(path, from, to) is var next && next != path && !files.Pin(path, isData: path == Data)
            && !mentions.Contains(path, StringComparison.Ordinal) && DirectoryAccess.WhyNotWritten(Path.GetDirectoryName(next)!) is null;

        if (config is not null && !CanMove(config, settings)) settings += UserFileTrial.Read(new UserFiles(Old).Present);
        bool dataMoves = Data == Path.TrimEndingDirectorySeparator(Old.DataDir) && CanMove(Data, settings) && AreOnOneMount(Data, Versioned(Data, from, to))
            && !Mention(Data).IsMatch(string.Join('\n', Commands));
        return (dataMoves ? Versioned(Data, from, to) : Data, config is not null && CanMove(config, settings) ? Versioned(config, from, to) : config);
    }

    /// <summary>Replaces the version in a path, as in <c>/var/lib/postgresql/15/main</c> and <c>/usr/pgsql-15/bin</c>.</summary>
    internal static string Versioned(string path, int from, int to) => Number().Replace(path,
        number => number.Value == from.ToString(CultureInfo.InvariantCulture) ? to.ToString(CultureInfo.InvariantCulture) : number.Value);

    /// <summary>Whether a directory can be renamed within its parent.</summary>
    internal static bool CanBeRenamed(string directory) =>
        Path.GetDirectoryName(directory) is { } parent && AreOnOneMount(directory, parent) && Libc.Access(parent, 7) == 0;

    /// <summary>Whether a path is the directory or lies below it. Symbolic links are not followed.</summary>
    internal static bool IsIn(string directory, string path) => (path + "/").StartsWith(directory.TrimEnd('/') + "/", StringComparison.Ordinal);

    internal static bool IsMissingOrEmpty(string path) => Directory.Exists(path) ? !Directory.EnumerateFileSystemEntries(path).Any() : !Path.Exists(path);

    /// <summary>The directories that a major version has in a tablespace.</summary>
    internal static string[] VersionsIn(string location, int major) => Directory.Exists(location) ? Directory.GetDirectories(location, $"PG_{major}_*") : [];

    /// <summary>Deletes a directory, unless it is part of the data in use.</summary>
    internal void Delete(string? directory) => LiveData.TryDelete(directory, Data);

    /// <summary>Makes the staged cluster durable.</summary>
    internal void SyncStaged()
    {
        foreach (string place in Tablespaces.Select(static tablespace => tablespace.Location).Append(StagedWal).Append(Staged).OfType<string>())
            DurableFile.SyncFileSystem(place);
    }

    /// <summary>The wanted path, with a number if that path exists.</summary>
    internal static string FreePath(string wanted)
    {
        string path = wanted;
        for (int number = 2; Path.Exists(path); number++) path = $"{wanted}-{number}";
        return path;
    }

    /// <summary>Finds a directory, or a path below it, in a command or a setting.</summary>
    internal static Regex Mention(string directory) => new($@"(?<![\w/.-]){Regex.Escape(directory)}(?![\w.-])");

    private IEnumerable<string?> Commands =>
    [
        Old.PrePromote, Old.BeforeStop,
        Old.Callbacks.OnStart, Old.Callbacks.OnStop, Old.Callbacks.OnRestart, Old.Callbacks.OnReload, Old.Callbacks.OnRoleChange,
        .. Old.CreateReplicaMethods.SelectMany(static method => method.Options.Select(static option => option.Value).Append(method.Command)),
    ];

    private static bool AreOnOneMount(string one, string other)
    {
        static (string?, uint?, uint?) Of(string path) => Libc.Identify(path) is { } found
            ? (MountTable.Host.MountPointOf(path), found.Major, found.Minor)
            : Path.GetDirectoryName(path) is { } parent ? Of(parent) : default;
        return Of(one) == Of(other);
    }

    private static string Resolve(string path)
    {
        var file = new FileInfo(Path.TrimEndingDirectorySeparator(path));
        return file.LinkTarget is null ? file.FullName : Path.TrimEndingDirectorySeparator(file.ResolveLinkTarget(returnFinalTarget: true)!.FullName);
    }

    [GeneratedRegex(@"(?<=/)\d+(?=/|$)|(?<=[-_./](?:pg|pgsql|postgres|postgresql)[-_]?)\d+(?=[-_/]|$)")]
    private static partial Regex Number();
}
