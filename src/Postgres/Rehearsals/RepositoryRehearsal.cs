using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>Checks that this member could archive WAL. Writes nothing. <c>backup setup</c> has created the stanza before.</summary>
public static class RepositoryRehearsal
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    /// <summary>The directory of the cluster's archive if the repository is a mounted file system; null otherwise, or if that is not known.</summary>
    public static string? ArchiveDirectory(BackupRepository repository) =>
        repository.Location.StartsWith('/') && DurableFile.TryRead(repository.OptionsFile) is { } options
        && new SharedOptions(options).IsMounted
            ? Path.Combine(repository.Location, "archive", repository.Stanza)
            : null;

    /// <summary>Why this user could not archive into an <see cref="ArchiveDirectory"/>, with the next step; or null.</summary>
    public static string? WhyNotMounted(string directory) =>
        !Directory.Exists(directory)
            ? $"{directory} is missing or not accessible; mount the backup repository on this machine, as on the other members"
            : DirectoryAccess.WhyNotWritten(directory) is { } denied ? $"{denied}; correct the owner or the mount options" : null;

    /// <summary>Returns null if the repository works.</summary>
    public static async Task<RehearsalFailure?> RunAsync(BackupRepository repository, CancellationToken cancellation)
    {
        // A new member receives these files shortly after its start.
        if (!File.Exists(repository.OptionsFile) || !File.Exists(repository.ConfigFile))
        {
            return RehearsalFailure.NotChecked(ProblemCodes.Repository,
                "this member lacks the options of the backup repository; start the other members, or run 'patroni-raft backup setup' again");
        }
        try
        {
            string? obstacle = await WhyNoProgramAsync(repository, cancellation) ?? (ArchiveDirectory(repository) is { } directory
                ? WhyNotMounted(directory) ?? WhyIncomplete(repository, directory)
                : await WhyNotListedAsync(repository, cancellation));
            return obstacle is null ? null : new(ProblemCodes.Repository, $"this member cannot use the backup repository: {obstacle}");
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return RehearsalFailure.NotChecked(ProblemCodes.Repository,
                $"the backup repository does not answer in time; check this machine's access to {repository.Location}");
        }
    }

    private static async Task<string?> WhyNoProgramAsync(BackupRepository repository, CancellationToken cancellation)
    {
        if ((await ProgramTrial.RunAsync(BackupRepository.Program, "version", cancellation)).Obstacle is { } obstacle)
            return $"{obstacle}; install the package pgbackrest";
        string? locks = new SharedOptions(DurableFile.TryRead(repository.ConfigFile) ?? "").Get("lock-path", "archive-push");
        string? stop = new[] { repository.Stanza, "all" }.Select(name => $"{locks}/{name}.stop").FirstOrDefault(File.Exists);
        return stop is null ? new PgBackRest(repository).WhyNoWorkDirectory() : $"'pgbackrest stop' was run on this machine; delete {stop}";
    }

    /// <summary>Opens the catalogs, because cached attributes can hide a file server that is gone.</summary>
    private static string? WhyIncomplete(BackupRepository repository, string archive)
    {
        foreach (string kind in (string[])["archive", "backup"])
        {
            string directory = Path.Combine(repository.Location, kind, repository.Stanza), catalog = $"{directory}/{kind}.info";
            if (WhyNotMounted(directory) is { } obstacle) return obstacle;
            if ((DurableFile.TryRead(catalog) ?? DurableFile.TryRead(catalog + ".copy")) is null)
                return $"{catalog} is missing or unreadable; restore the file, or run 'patroni-raft backup setup' with a new path";
        }
        return Directory.EnumerateDirectories(archive, "*-*").Select(WhyNotMounted).FirstOrDefault(static obstacle => obstacle is not null);
    }

    private static async Task<string?> WhyNotListedAsync(BackupRepository repository, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(Limit);
        try
        {
            string files = await new PgBackRest(repository).RunAsync(["repo-ls", $"archive/{repository.Stanza}"], limit.Token);
            return files.Trim().Length > 0 ? null
                : $"{repository.Location} has no archive of this cluster; restore the repository, or run 'patroni-raft backup setup' again";
        }
        catch (IOException error)
        {
            return $"{ErrorText.Of(error)}; check this machine's access to {repository.Location}";
        }
    }
}
