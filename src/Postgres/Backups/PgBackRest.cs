using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Runs pgBackRest for a repository. Every failure is an <see cref="IOException"/> whose message contains no credential.</summary>
public sealed partial class PgBackRest(BackupRepository repository)
{
    private const int ParallelListings = 8;
    private const string Manifest = "backup.manifest";
    private static readonly Version Oldest = new(2, 41);

    // With resume, a new primary could continue a backup to which the old primary still writes.
    private static readonly string[] Defaults =
        ["start-fast=y", "resume=n", "repo1-bundle=y", "compress-type=lz4", "archive-timeout=600", "log-level-file=off", "log-timestamp=n"];

    /// <summary>The limit of each call. pgBackRest itself retries a request to S3 for up to two minutes.</summary>
    public ProgressLimit Limit { get; init; } = new("pgBackRest", TimeSpan.FromMinutes(3));

    private string[] Options => File.ReadAllLines(repository.OptionsFile);

    /// <summary>Whether an option holds a credential.</summary>
    public static bool IsSecret(string name) => SecretName().IsMatch(name);

    /// <summary>Stores the shared options, as lines of the form <c>name=value</c>.</summary>
    public void SaveOptions(string text)
    {
        StateDirectory.Create(repository.Home);
        DurableFile.Write(repository.OptionsFile, text);
    }

    /// <summary>Generates the member's configuration and restore script from the shared options.</summary>
    public void Configure(string dataDir)
    {
        string[] options = [.. Options, .. Defaults, $"lock-path={repository.Home}/lock", $"spool-path={repository.Home}/spool"];
        // The agent chooses the timeline afterwards, so pgBackRest must not judge the backup by the newest timeline.
        DurableFile.WriteIfChanged(repository.RestoreScript, $$"""
            time= tablespaces= label=
            for argument; do
              case $argument in
                --datadir=*) directory=${argument#*=} ;;
                --target-time=*) time=${argument#*=} ;;
                --set=*) label=$argument ;;
                --tablespaces=*) tablespaces=${argument#*=} ;;
              esac
            done
            {{repository.Command}} --pg1-path="$directory" --target-timeline=current $label \
              ${time:+--type=time "--target=$time"} ${tablespaces:+"--tablespace-map-all=$tablespaces"} restore || exit
            # A new cluster has its own recovery settings, which those of pgBackRest would override.
            [ -z "$label" ] || sed -i '/^restore_command/d; /^recovery_target/d' "$directory/postgresql.auto.conf"

            """);
        DurableFile.WriteIfChanged(repository.ConfigFile, $"""
            # Generated. To change an option, run 'patroni-raft backup setup' again.
            [global]
            {string.Join('\n', options.DistinctBy(static line => line.Split('=')[0]))}

            [{repository.Stanza}]
            pg1-path={dataDir.TrimEnd('/')}

            """);
    }

    /// <summary>Checks the version of pgBackRest, the options, and the access to the repository.</summary>
    public async Task CheckAsync(CancellationToken cancellation)
    {
        ToolResult result = await Tool.RunAsync(Spec([]) with { Arguments = ["version"] }, cancellation: cancellation);
        if (!result.IsSuccess || (Version.TryParse(result.Output.Split(' ')[^1], out Version? version) && version < Oldest))
            throw new IOException($"pgBackRest {Oldest} or later is needed ({result.Error ?? result.Output.Trim()}); install the package pgbackrest");
        // The listing is empty, so any output is a warning. A misspelled option could leave the backups unencrypted.
        if (await RunAsync(["--log-level-console=warn", "repo-ls", $"absent-{Guid.NewGuid():N}"], cancellation) is { Length: > 0 } warning)
            throw new IOException($"pgBackRest does not accept the options: {Mask(warning)}");
    }

    /// <summary>Reads the cluster's stanza, or another one.</summary>
    public Task<RepositoryContents> ReadAsync(CancellationToken cancellation, string? stanza = null) =>
        ReadJsonAsync(["info"], stanza, info => RepositoryContents.Parse(info, Mask), cancellation);

    /// <summary>The archived WAL files of a backup's database system.</summary>
    public Task<WalSet> ListWalAsync(StoredBackup backup, CancellationToken cancellation) => ListWalAsync(backup, "", null, cancellation);

    /// <summary>The history files, and at least the segments from a backup on. The many directories of older WAL are not read.</summary>
    public async Task<WalSet> ListWalSinceAsync(StoredBackup backup, CancellationToken cancellation)
    {
        List<string> directories = [];
        WalSet found = await ListWalAsync(backup, "", directories, cancellation);
        // A directory has the first 16 digits of its segments as its name.
        foreach (string[] some in directories.Where(name => string.CompareOrdinal(name, backup.FirstSegment[..16]) >= 0).Chunk(ParallelListings))
        {
            foreach (WalSet part in await Task.WhenAll(some.Select(name => ListWalAsync(backup, name, null, cancellation)))) found += part;
        }
        return found;
    }

    /// <summary>Whether the repository has the manifest of a backup, and as many bytes as pgBackRest stored. No file is read.</summary>
    public Task<bool> IsCompleteAsync(StoredBackup backup, CancellationToken cancellation) =>
        ReadJsonAsync(["--recurse", "repo-ls", $"backup/{repository.Stanza}/{backup.Label}"], null, files =>
            files.TryGetProperty(Manifest, out _) && backup.StoredBytes <= files.EnumerateObject().Sum(static file =>
                !file.Name.StartsWith(Manifest, StringComparison.Ordinal) && file.Value.TryGetProperty("size", out JsonElement size) ? size.GetInt64() : 0),
            cancellation);

    /// <summary>Runs a command on the cluster's stanza, or on another one, and returns the output.</summary>
    public Task<string> RunAsync(string[] arguments, CancellationToken cancellation, string? stanza = null) =>
        RunAsync(Spec(arguments, stanza), null, cancellation);

    /// <summary>Makes one line of a text, without the credentials. An S3 server can repeat the access key in an error.</summary>
    public string Mask(string text) => Options.Select(static line => line.Split('=', 2))
        .Where(static option => option is [var name, [_, ..]] && IsSecret(name))
        .Aggregate(string.Join(' ', text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).Take(3)),
            static (masked, option) => masked.Replace(option[1], "***", StringComparison.Ordinal)).TrimEnd('.');

    internal ChildSpec Spec(string[] arguments, string? stanza = null) =>
        ChildSpec.OfUser(BackupRepository.Program, [$"--config={repository.ConfigFile}", $"--stanza={stanza ?? repository.Stanza}", .. arguments]) with
        { WorkingDirectory = "/", Progress = Limit };

    internal async Task<string> RunAsync(ChildSpec spec, Action<string>? onLine, CancellationToken cancellation)
    {
        ToolResult result = await Tool.RunAsync(spec with { NeedsAllOutput = true }, onLine: onLine, cancellation: cancellation);
        cancellation.ThrowIfCancellationRequested();
        if (result.IsSuccess) return result.Output;
        throw new IOException(result.TimedOut ? $"{result.Error}; check whether the repository {repository.Location} responds"
            : $"pgBackRest failed: {Mask(Error().Match(result.Output) is { Success: true } error ? error.Value : result.Describe())}");
    }

    private async Task<T> ReadJsonAsync<T>(string[] command, string? stanza, Func<JsonElement, T> read, CancellationToken cancellation)
    {
        var json = new StringBuilder();
        await RunAsync(Spec(["--output=json", "--log-level-console=off", "--log-level-stderr=error", .. command], stanza), line => json.Append(line), cancellation);
        try
        {
            // With a wrong passphrase, the error quotes binary data without escaping it.
            return read(JsonElement.Parse(string.Concat(json.ToString().Where(static letter => letter is >= ' ' and <= '~'))));
        }
        catch (Exception error) when (error is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw new IOException($"the output of 'pgbackrest {string.Join(' ', command)}' has an unknown format: {ErrorText.Of(error)}", error);
        }
    }

    /// <summary>Lists a directory of the archive. With <paramref name="subdirectories"/>, their names are collected instead of their files.</summary>
    private async Task<WalSet> ListWalAsync(StoredBackup backup, string directory, List<string>? subdirectories, CancellationToken cancellation)
    {
        List<SegmentRange> found = [];
        string[] command = ["repo-ls", Path.Join("archive", repository.Stanza, backup.ArchiveId, directory)];
        await RunAsync(Spec(subdirectories is null ? ["--recurse", .. command] : command), line =>
        {
            if (line.Length == 16 && line.All(char.IsAsciiHexDigitUpper)) subdirectories?.Add(line);
            if (line.EndsWith(".tmp", StringComparison.Ordinal)) return;
            if (SegmentRange.Parse(Path.GetFileName(line).Split('-')[0], backup.SegmentBytes) is not { } file) return;
            if (found is [.., var last] && (last.Timeline, last.End) == (file.Timeline, file.First)) found[^1] = last with { End = file.End };
            else found.Add(file);
        }, cancellation);
        return new(found);
    }

    [GeneratedRegex("-(key|secret|token|pass|passphrase|account|role)$")]
    private static partial Regex SecretName();

    [GeneratedRegex(@"(?<=ERROR: ).*(\n +.*)*")]
    private static partial Regex Error();
}
