using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>
/// Asks the installed server what it thinks of parameters before anything is written: <c>postgres -C</c> reads a configuration file as a start does, and
/// ends. It needs no data
/// directory and no running server, and knows what pg_settings and --describe-config leave out: hidden parameters, checks of values, the words of an
/// enumeration.
/// </summary>
public static class ParameterTrial
{
    // It takes some milliseconds; a machine that is out of breath gets its time, because an answer that never comes lets everything pass.
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private const int Remembered = 64;
    private const string ArchiveLibrary = "archive_library";
    private static readonly ConcurrentDictionary<string, ImmutableArray<RefusedParameter>> Verdicts = new(StringComparer.Ordinal);
    private static readonly ConcurrentDictionary<string, ImmutableArray<(string Name, bool HoldsUntilEnd)>> Known = new(StringComparer.Ordinal);

    // On the command line, where they win over the file: else what it sets would silence or translate the answer.
    private static readonly string[] Answer =
        ["--log_min_messages=info", "--lc_messages=C", "--log_line_prefix=", "--log_error_verbosity=default", "--log_destination=stderr"];

    /// <summary>The verdict on a set of parameters; what the agent sets itself is not judged.</summary>
    /// <param name="settings">Where the programs are.</param>
    /// <param name="parameters">Server parameters and recovery settings.</param>
    /// <param name="cancellation">Ends the trial.</param>
    public static async Task<ParameterVerdict> RunAsync(
        PostgresSettings settings, ImmutableSortedDictionary<string, string> parameters, CancellationToken cancellation = default)
    {
        (int? version, string? error) = await ServerBinaries.MajorVersionAsync(settings, cancellation);
        if (version is not { } major) return new([], error);
        SortedDictionary<string, string> left = new(StringComparer.OrdinalIgnoreCase);
        foreach ((string name, string value) in parameters)
            if (!EnforcedParameters.IsAgentOnly(name) && !PostgresqlConf.IsRecoveryOfAgent(name)) left[name] = value;
        ParameterTranslation.Apply(left, major, static () => ParameterTranslation.UsualSegmentBytes);

        string binary = settings.Binary("postgres");
        string program = ProgramOf(binary);
        string key = $"{program}\n{Render(left)}";
        if (!Verdicts.TryGetValue(key, out ImmutableArray<RefusedParameter> refused))
        {
            (ImmutableArray<RefusedParameter>? tried, string? failure) = await JudgeAsync(binary, program, major, left, cancellation);
            if (tried is null) return new([], failure);
            refused = tried.Value;
            if (Verdicts.Count >= Remembered) Verdicts.Clear();
            Verdicts[key] = refused;
        }
        // Libraries come and go without the program.
        var missing = PreloadLibraries.Check(PreloadLibraries.WithPath(settings, parameters), binary, major);
        RefusedParameter? second = missing.Any(static list => list.Refused.Name == ArchiveLibrary) ? null : SecondArchiver(parameters, major);
        return new([.. refused, .. missing.Select(static list => list.Refused), .. second is null ? [] : new[] { second }])
        {
            Installed = ServerParameters.Of(
                missing.Where(static list => list.Installed.Length > 0).Select(static list => KeyValuePair.Create(list.Refused.Name, list.Installed))),
        };
    }

    /// <summary>Version 15 archives by the library when there is a command, too. Newer ones archive nothing then (pgarch.c), until the disk is full.</summary>
    internal static RefusedParameter? SecondArchiver(IReadOnlyDictionary<string, string> parameters, int major) =>
        major >= 16 && parameters.GetValueOrDefault(ArchiveLibrary) is { Length: > 0 } && parameters.GetValueOrDefault("archive_command") is { Length: > 0 }
            ? new("archive_command", $"no WAL would be archived: PostgreSQL {major} does not allow both archive_command "
                + $"and {ArchiveLibrary}")
            : null;

    private static async Task<(ImmutableArray<RefusedParameter>? Refused, string? Failure)> JudgeAsync(
        string binary, string program, int major, SortedDictionary<string, string> left, CancellationToken cancellation)
    {
        var refused = ImmutableArray.CreateBuilder<RefusedParameter>();
        foreach (string name in left.Keys.Where(static name => !ServerConfiguration.ParameterName().IsMatch(name)).ToArray())
        {
            string meant = ServerComplaints.Meant(name, major, await NamesAsync(binary, program, cancellation));
            Refuse(new(name, $"this is not a valid parameter name{meant}"));
        }
        while (ReservedConnections(left, major) is { } reserved) Refuse(reserved);
        while (true)
        {
            // Values are looked at only when all names are known: hence another round.
            ToolResult result = await ReadFileAsync(binary, Render(left), cancellation);
            if (result.IsSuccess) return (refused.ToImmutable(), null);
            // Killed, as for want of memory, it said nothing of the parameters.
            if (result.Exit is not { Code: not null }) return (null, result.Describe());
            ImmutableArray<string> known = ServerComplaints.NameUnknown(result.Output) ? await NamesAsync(binary, program, cancellation) : [];
            int before = refused.Count;
            foreach (RefusedParameter complaint in ServerComplaints.Read(result.Output, major, known)) Refuse(complaint);
            if (refused.Count == before) break;
        }
        // It names none, or one under another name: each for itself, provided that an empty file is read at all.
        if (await ReadFileAsync(binary, "", cancellation) is { IsSuccess: false } broken) return (null, broken.Describe());
        foreach ((string name, string value) in left.ToArray())
        {
            ToolResult alone = await ReadFileAsync(binary, Render(new() { [name] = value }), cancellation);
            if (alone.Exit is not { Code: not null }) return (null, alone.Describe());
            if (!alone.IsSuccess)
                Refuse(new(name, ServerComplaints.Read(alone.Output, major, []) is [var first, ..] ? first.Reason : alone.Describe()));
        }
        return (refused.ToImmutable(), null);

        void Refuse(RefusedParameter complaint)
        {
            if (left.Remove(complaint.Name)) refused.Add(complaint);
        }
    }

    /// <summary>Has the server read a configuration file with this text, in a directory that holds nothing else.</summary>
    internal static async Task<ToolResult> ReadFileAsync(string binary, string text, CancellationToken cancellation)
    {
        string directory;
        try
        {
            directory = Directory.CreateTempSubdirectory("prc-").FullName;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return new(null, "", ErrorText.Of(error));
        }
        try
        {
            return await AskAsync(binary, directory, "port", text, cancellation);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return new(null, "", ErrorText.Of(error));
        }
        finally
        {
            Remove(directory);
        }
    }

    /// <summary>Asks the server for the value of a parameter under a configuration file with this text.</summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    internal static async Task<ToolResult> AskAsync(string binary, string directory, string parameter, string text, CancellationToken cancellation)
    {
        string file = Path.Combine(directory, "postgresql.conf");
        await File.WriteAllTextAsync(file, text, cancellation);
        // -C must come first: then the server does not mind who runs it.
        return await AskAsync(binary, directory, ["-C", parameter, "-D", directory, $"--config_file={file}", $"--data_directory={directory}", .. Answer],
            cancellation);
    }

    private static Task<ToolResult> AskAsync(string binary, string directory, string[] arguments, CancellationToken cancellation) =>
        Tool.RunAsync(new() { File = binary, Arguments = arguments, WorkingDirectory = directory, Environment = Tool.CLocale }, Limit,
            cancellation: cancellation);

    private static void Remove(string directory)
    {
        try
        {
            Directory.Delete(directory, recursive: true);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A program that was killed may still have been at it; a small file among the temporary ones harms nobody.
        }
    }

    private static string ProgramOf(string binary) => $"{binary}\n{File.GetLastWriteTimeUtc(binary).Ticks}";

    /// <summary>The names that a server lists.</summary>
    internal static Task<ImmutableArray<string>> NamesAsync(string binary, CancellationToken cancellation) =>
        NamesAsync(binary, ProgramOf(binary), cancellation);

    /// <summary>The names that <c>--describe-config</c> lists; developers' parameters are not among them, and nobody is sent to one.</summary>
    private static async Task<ImmutableArray<string>> NamesAsync(string binary, string program, CancellationToken cancellation) =>
        [.. (await KnownAsync(binary, program, cancellation)).Select(static parameter => parameter.Name)];

    /// <summary>Those that a server takes at its start only.</summary>
    internal static async Task<ImmutableHashSet<string>> HeldNamesAsync(string binary, CancellationToken cancellation) =>
        (await KnownAsync(binary, ProgramOf(binary), cancellation)).Where(static parameter => parameter.HoldsUntilEnd)
            .Select(static parameter => parameter.Name)
            .ToImmutableHashSet(StringComparer.OrdinalIgnoreCase);

    private static async Task<ImmutableArray<(string Name, bool HoldsUntilEnd)>> KnownAsync(string binary, string program, CancellationToken cancellation)
    {
        if (Known.TryGetValue(program, out ImmutableArray<(string, bool)> known)) return known;
        ToolResult result = await AskAsync(binary, "/", ["--describe-config"], cancellation);
        if (!result.IsSuccess) return [];
        return Known[program] = [.. result.Output.Split('\n').Select(static line => line.Split('\t')).Where(static line => line is [{ Length: > 0 }, _, ..])
            .Select(static line => (line[0], line[1] == "postmaster"))];
    }

    /// <summary>The server compares these only when it starts (postmaster.c), and then ends.</summary>
    private static RefusedParameter? ReservedConnections(SortedDictionary<string, string> parameters, int major)
    {
        int all = Number("max_connections", 100);
        long reserved = (long)Number("superuser_reserved_connections", 3) + (major >= 16 ? Number("reserved_connections", 0) : 0);
        if (reserved < all) return null;
        string blamed = parameters.ContainsKey("superuser_reserved_connections") ? "superuser_reserved_connections" : "reserved_connections";
        return parameters.ContainsKey(blamed)
            ? new(blamed, $"PostgreSQL would not start: max_connections ({all}) must be greater than the number of "
                + $"reserved connections ({reserved})")
            : null;

        int Number(string name, int usual) =>
            int.TryParse(parameters.GetValueOrDefault(name), NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : usual;
    }

    private static string Render(SortedDictionary<string, string> parameters) =>
        string.Concat(parameters.Select(static p => $"{p.Key} = {PostgresqlConf.Quote(p.Value)}\n"));
}
