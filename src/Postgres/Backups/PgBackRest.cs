using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Backups;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Runs pgBackRest for a repository. Every failure is an <see cref="IOException"/> whose message contains no credential.</summary>
public sealed partial class PgBackRest(BackupRepository repository)
{
    private const int LongestEntry = 10_000;

    // The check of the access lists a directory that does not exist. Its name would only confuse the operator.
    private const string ProbePrefix = "absent-";

    // The default of buffer-size, and the part of a backup's line in backup.info that is not annotations.
    private const long UsualBufferBytes = 1 << 20, OtherFieldBytes = 4096;

    // From version 2.60 on, invalid pages make restore and expire fail. Earlier versions warn of the unknown option.
    private const string PageErrorOption = "checksum-page-error", PageErrorVariable = "PGBACKREST_CHECKSUM_PAGE_ERROR";
    private static readonly Version Oldest = new(2, 41);

    private static readonly string[] UsedCommands = ["archive-push", "archive-get", "backup", "expire", "restore"];
    private static readonly string[] JsonOutput = ["--output=json", "--log-level-console=off", "--log-level-stderr=error"];

    /// <summary>The limit of each call. pgBackRest itself retries a request to S3 for up to two minutes.</summary>
    public ProgressLimit Limit { get; init; } = new("pgBackRest", TimeSpan.FromMinutes(3));

    /// <summary>The repository.</summary>
    public BackupRepository Repository => repository;

    /// <summary>False if the operator has set <c>expire-auto=n</c>, so that only <c>backup expire</c> deletes backups.</summary>
    public bool ExpiresAfterBackups => Options.Get("expire-auto", "backup") != "n";

    /// <summary>Whether the operator's options let an expiry delete WAL between the remaining backups.</summary>
    public bool ExpiresWalEarly => Options.Get("repo1-retention-archive", "expire") is not null;

    /// <summary>
    /// Whether the repository is an object store. It omits the names that lack the prefix of a listing, whereas
    /// pgBackRest reads all directories of a file system.
    /// </summary>
    public bool ListsByPrefix => Options.Get("repo1-type") is "s3" or "azure" or "gcs";

    private SharedOptions Options => new(File.ReadAllText(repository.OptionsFile));

    /// <summary>Whether an option holds a credential.</summary>
    public static bool IsSecret(string name) => SecretName().IsMatch(name);

    /// <summary>Stores the text of the <see cref="SharedOptions"/>.</summary>
    public void SaveOptions(string text)
    {
        StateDirectory.Create(repository.Home);
        DurableFile.Write(repository.OptionsFile, text);
    }

    /// <summary>Generates the member's configuration and restore script from the shared options.</summary>
    public void Configure(string dataDir)
    {
        SharedOptions options = Options;
        // An asynchronous process of a former repository must neither block nor acknowledge the WAL of this one.
        string own = options.IsParallel ? $"-{repository.FileNumber:x16}" : "";
        string sections = options.Render(
            new("", "lock-path", $"{repository.Home}/lock{own}"), new("", "spool-path", $"{repository.Home}/spool{own}"));
        // The agent chooses the timeline afterwards, so pgBackRest must not judge the backup by the newest timeline.
        DurableFile.WriteIfChanged(repository.RestoreScript, $$"""
            time= tablespaces= label= reset=
            for argument; do
              case $argument in
                --datadir=*) directory=${argument#*=} ;;
                --target-time=*) time=${argument#*=} ;;
                --set=*) label=$argument ;;
                --reset=*) reset=${argument#*=} ;;
                --spool=*) export PGBACKREST_SPOOL_PATH="${argument#*=}" ;;
                --tablespaces=*) tablespaces=${argument#*=} ;;
              esac
            done
            # One damaged page must not cost the whole database. The agent reports such pages itself.
            ! {{BackupRepository.Program}} help restore {{PageErrorOption}} >/dev/null 2>&1 || export {{PageErrorVariable}}=n
            {{repository.Command}} --pg1-path="$directory" --target-timeline=current {{BackupRepository.KeepsArchiving}} $label \
              ${time:+--type=time "--target=$time"} ${tablespaces:+"--tablespace-map-all=$tablespaces"} restore || exit
            # A new cluster has its own recovery settings, which those of pgBackRest would override.
            [ -z "$label" ] || sed -i '/^restore_command/d; /^recovery_target/d' "$directory/postgresql.auto.conf" || exit
            # ALTER SYSTEM would override the parameters that the operator has chosen for a new cluster.
            [ -z "$reset" ] || sed -Ei "/^[[:space:]]*($reset)[[:space:]=]/Id" "$directory/postgresql.auto.conf"

            """);
        DurableFile.WriteIfChanged(repository.ConfigFile, $"""
            # Generated. To change an option, run 'patroni-raft backup setup' again.
            {sections}
            [{repository.Stanza}]
            pg1-path={dataDir.TrimEnd('/')}

            """);
    }

    /// <summary>Checks the version of pgBackRest, the options, and the access to the repository.</summary>
    public async Task CheckAsync(CancellationToken cancellation)
    {
        ToolResult result = await AskVersionAsync(cancellation);
        Version? version = ParseVersion(result.Output);
        if (!result.IsSuccess || (version is not null && version < Oldest))
            throw new IOException($"pgBackRest {Oldest} or later is needed ({result.Error ?? result.Output.Trim()}); install the package pgbackrest");
        // The listing is empty, so any output is a warning. A misspelled option could leave the backups unencrypted.
        string[] listing = ["--log-level-console=warn", "repo-ls", $"{ProbePrefix}{Guid.NewGuid():N}"];
        string warning = Options.IsMounted ? await RunAsync(listing, cancellation)
            : await new StoreCheck(this, Options, version).RunAsync(listing, cancellation);
        if (warning.Length > 0) throw new IOException($"pgBackRest does not accept the options: {Mask(warning)}");
        // A command parses only the options that it uses. Its help does the same, and changes nothing.
        foreach (string command in UsedCommands)
        {
            string help = await RunAsync(["--log-level-console=warn", "help", command], cancellation);
            if (help.Split('\n').FirstOrDefault(static line => line.Contains("WARN: ", StringComparison.Ordinal)) is { } complaint)
                throw new IOException($"pgBackRest does not accept the options for {command}: {Mask(complaint)}");
        }
    }

    /// <summary>Why this machine's pgBackRest cannot restore a backup, with the next step; or null.</summary>
    public async Task<string?> WhyTooOldAsync(StoredBackup backup, CancellationToken cancellation) =>
        await AskVersionAsync(cancellation) is { IsSuccess: true } result && ParseVersion(result.Output) is { } installed
            ? ToolVersionRules.WhyTooOld(backup, installed)
            : null;

    /// <summary>
    /// The same for the backup that a replica method would restore. The method itself reports an unreadable
    /// repository.
    /// </summary>
    public static async Task<string?> WhyTooOldAsync(BackupRepository? source, ReplicaMethod method, CancellationToken cancellation)
    {
        if (source is null || method.AwaitedFile != source.ConfigFile) return null;
        try
        {
            var tool = new PgBackRest(source);
            return (await tool.ReadAsync(cancellation)).Backups is [.., var newest]
                ? await tool.WhyTooOldAsync(newest, cancellation)
                : null;
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>
    /// Why a backup cannot have some annotations, or null. pgBackRest writes them as one line, and a line that exceeds
    /// its buffer would make the whole stanza unreadable.
    /// </summary>
    public string? WhyTooLarge(IEnumerable<KeyValuePair<string, string>> annotations)
    {
        long needed = OtherFieldBytes
            + annotations.Sum(static pair => Encoding.UTF8.GetByteCount($"\"{pair.Key}\":\"{pair.Value}\","));
        long buffer = Options.All.Where(static option => option.Name == "buffer-size").Select(static option => BytesOf(option.Value))
            .Append(UsualBufferBytes).Min();
        return needed <= buffer ? null
            : $"the description of the cluster needs {needed >> 10} KiB, but pgBackRest reads only {buffer >> 10} KiB; "
                + (needed > UsualBufferBytes ? "remove settings or access rules"
                    : "repeat 'patroni-raft backup setup' without the option buffer-size");
    }

    /// <summary>Changes some annotations of a backup in one step. An empty value deletes an annotation.</summary>
    /// <param name="backup">The backup.</param>
    /// <param name="changes">The annotations.</param>
    /// <param name="mark">The <see cref="WriterMark"/> by which a later agent finds the process.</param>
    /// <param name="cancellation">Kills pgBackRest.</param>
    public async Task AnnotateAsync(
        StoredBackup backup, IReadOnlyDictionary<string, string> changes, string mark, CancellationToken cancellation)
    {
        if (WhyTooLarge(changes.UnionBy(backup.Annotations ?? changes, static pair => pair.Key)) is { } excess)
            throw new IOException(excess);
        using var file = new AnnotationFile(repository, "annotate", changes);
        ChildSpec spec = Spec([file.Option, $"--set={backup.Label}", "--log-level-console=warn", "annotate"]);
        await RunAsync(spec with { WritesTo = mark }, null, cancellation);
    }

    /// <summary>Why pgBackRest could not use its spool and lock directories, or null. Only archiving would try some of them.</summary>
    public string? WhyNoWorkDirectory()
    {
        foreach ((_, string name, string path) in new SharedOptions(File.ReadAllText(repository.ConfigFile)).All)
        {
            if (name is not ("spool-path" or "lock-path")) continue;
            string existing = name == "spool-path" ? Path.Combine(path, "archive", repository.Stanza, "out") : path;
            while (!Path.Exists(existing) && Path.GetDirectoryName(existing) is { } parent) existing = parent;
            if (DirectoryAccess.WhyNotWritten(existing) is { } problem)
                return $"{name} {path} cannot be used: {problem}; create the directory for user {Environment.UserName}, or correct its mode";
        }
        return null;
    }

    /// <summary>
    /// Deletes the acknowledgments of asynchronous archiving. After a change of the major version, other WAL can have
    /// the same names, and pgBackRest would report that WAL as archived.
    /// </summary>
    public void ClearSpool()
    {
        string spool = new SharedOptions(File.ReadAllText(repository.ConfigFile)).Get("spool-path", "archive-push")!;
        string directory = Path.Combine(spool, "archive", repository.Stanza, "out");
        if (Directory.Exists(directory)) Array.ForEach(Directory.GetFiles(directory, "*.ok"), File.Delete);
    }

    /// <summary>Reads the cluster's stanza, or another one.</summary>
    public Task<RepositoryContents> ReadAsync(CancellationToken cancellation, string? stanza = null) =>
        ReadJsonAsync(["info"], stanza, info => RepositoryContents.Parse(info, Mask), cancellation);

    /// <summary>One backup with the details from its manifest; null if it has expired.</summary>
    public Task<StoredBackup?> ReadDetailsAsync(string label, CancellationToken cancellation) =>
        ReadJsonAsync([$"--set={label}", "info"], null,
            info => RepositoryContents.Parse(info, Mask).Backups.FirstOrDefault(one => one.Label == label), cancellation);

    /// <summary>
    /// Lists a directory of the repository. An archive can have millions of files, so the listing is never held in
    /// memory.
    /// </summary>
    /// <param name="directory">The path in the repository.</param>
    /// <param name="recurses">Whether the subdirectories are listed too. Their entries have relative paths as names.</param>
    /// <param name="found">Receives each entry, on another thread.</param>
    /// <param name="cancellation">Kills pgBackRest.</param>
    /// <param name="prefix">Letters and digits with which the names begin, also those in the subdirectories.</param>
    public async Task ListAsync(
        string directory, bool recurses, Action<RepositoryEntry> found, CancellationToken cancellation, string prefix = "")
    {
        string? unread = null;
        List<string> options = [.. JsonOutput];
        if (recurses) options.Add("--recurse");
        if (prefix.Length > 0) options.Add($"--filter=^{prefix}");
        ChildSpec spec = Spec([.. options, "repo-ls", directory]) with { LineEnd = '}' };
        await RunAsync(spec, piece =>
        {
            if (unread?.Length > LongestEntry) return;
            // A brace in a name splits its entry.
            string text = unread is null ? piece : $"{unread}}}{piece}";
            RepositoryEntry? entry = RepositoryEntry.Parse(text);
            unread = entry is null ? text : null;
            if (entry is not null) found(entry);
        }, cancellation);
        if (unread is not null) throw new IOException($"the output of 'pgbackrest repo-ls {directory}' has an unknown format");
    }

    /// <summary>The names in the stanza's directory of backups, or in a directory below it.</summary>
    public async Task<string[]> ListBackupsAsync(CancellationToken cancellation, string label = "")
    {
        List<string> names = [];
        await ListAsync(Path.Combine("backup", repository.Stanza, label), recurses: false, entry => names.Add(entry.Name), cancellation);
        return [.. names];
    }

    /// <summary>The text of a file below the stanza's archive.</summary>
    public Task<string> ReadArchivedAsync(string file, CancellationToken cancellation) =>
        RunAsync(["--log-level-console=off", "--log-level-stderr=error", "repo-get", $"archive/{repository.Stanza}/{file}"], cancellation);

    /// <summary>Runs a command on the cluster's stanza, or on another one, and returns the output.</summary>
    public Task<string> RunAsync(string[] arguments, CancellationToken cancellation, string? stanza = null) =>
        RunAsync(Spec(arguments, stanza), null, cancellation);

    /// <summary>Runs the command <c>expire</c>. The agent decides itself which backups must stay because of invalid pages.</summary>
    public async Task ExpireAsync(IEnumerable<string> options, CancellationToken cancellation)
    {
        ToolResult help = await Tool.RunAsync(
            Spec([]) with { Arguments = ["help", "expire", PageErrorOption] }, cancellation: cancellation);
        ChildSpec spec = Spec([.. options, "expire"]);
        if (help.IsSuccess) spec = spec with { Environment = new Dictionary<string, string> { [PageErrorVariable] = "n" } };
        await RunAsync(spec, null, cancellation);
    }

    /// <summary>Makes one line of a text, without the credentials. An S3 server can repeat the access key in an error.</summary>
    public string Mask(string text)
    {
        // pgBackRest logs its options, and the description of the cluster can contain the secrets of applications.
        string[] lines = Annotation().Replace(text, "")
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        return Options.All.Where(static option => option.Value.Length > 0 && IsSecret(option.Name))
            .Aggregate(string.Join(' ', lines.Take(3)),
                static (masked, option) => masked.Replace(option.Value, "***", StringComparison.Ordinal))
            .TrimEnd('.');
    }

    /// <summary>The version in a text such as "pgBackRest 2.45" or "2.60.0dev", or null.</summary>
    internal static Version? ParseVersion(string text) =>
        Version.TryParse(VersionNumber().Match(text).Value, out Version? version) ? version : null;

    internal ChildSpec Spec(string[] arguments, string? stanza = null) =>
        ChildSpec.OfUser(BackupRepository.Program, [$"--config={repository.ConfigFile}", $"--stanza={stanza ?? repository.Stanza}", .. arguments]) with
        { WorkingDirectory = "/", Progress = Limit };

    internal async Task<string> RunAsync(ChildSpec spec, Action<string>? onLine, CancellationToken cancellation)
    {
        ToolResult result = await Tool.RunAsync(spec with { NeedsAllOutput = true }, onLine: onLine, cancellation: cancellation);
        cancellation.ThrowIfCancellationRequested();
        if (result.IsSuccess) return result.Output;
        throw new IOException(result.TimedOut ? $"{result.Error}; check whether the repository {repository.Location} responds"
            : $"pgBackRest failed: {CauseOf(result)}");
    }

    /// <summary>The error of a failed call in one line. An object store gives its reason only after all HTTP headers.</summary>
    internal string CauseOf(ToolResult result)
    {
        if (Error().Match(result.Output) is not { Success: true, Value: var error }) return Mask(result.Describe());
        string cause = Mask(ProbeName().Replace(Decoration().Replace(error, ""), ""));
        return StoreCode().Match(result.Output) is { Success: true } code ? $"{cause} ({code.Value})" : cause;
    }

    /// <summary>A size such as 16384, 64k or 1MiB.</summary>
    private static long BytesOf(string size)
    {
        string digits = string.Concat(size.TakeWhile(char.IsAsciiDigit));
        int shift = size[digits.Length..].TrimStart().ToLowerInvariant() switch { ['k', ..] => 10, ['m', ..] => 20, _ => 0 };
        return int.TryParse(digits, out int number) ? (long)number << shift : UsualBufferBytes;
    }

    private Task<ToolResult> AskVersionAsync(CancellationToken cancellation) =>
        Tool.RunAsync(Spec([]) with { Arguments = ["version"] }, cancellation: cancellation);

    private async Task<T> ReadJsonAsync<T>(string[] command, string? stanza, Func<JsonElement, T> read, CancellationToken cancellation)
    {
        var json = new StringBuilder();
        await RunAsync(Spec([.. JsonOutput, .. command], stanza), line => json.Append(line), cancellation);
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

    [GeneratedRegex(@"\d+\.\d+(\.\d+)?", RegexOptions.RightToLeft)]
    private static partial Regex VersionNumber();

    [GeneratedRegex("(/|%2F)?" + ProbePrefix + "[0-9a-f]{32}")]
    private static partial Regex ProbeName();

    [GeneratedRegex(@" --annotation=\S*")]
    private static partial Regex Annotation();

    [GeneratedRegex("-(key|secret|token|pass|passphrase|account|role)$")]
    private static partial Regex SecretName();

    [GeneratedRegex(@"(?<=ERROR: ).*(\n +.*)*")]
    private static partial Regex Error();

    // The list of retries, the headers of an HTTP request, and the title of its path.
    [GeneratedRegex(@"\n +(\[\w+\] on |\*\*\* Request Headers)(?s:.*)|\n +\*\*\* Path/Query \*\*\*:")]
    private static partial Regex Decoration();

    [GeneratedRegex("(?<=<Code>)[A-Za-z]+(?=</Code>)")]
    private static partial Regex StoreCode();
}
