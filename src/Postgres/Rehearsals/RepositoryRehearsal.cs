using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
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

    /// <summary>Returns null if the repository works or could not be checked.</summary>
    public static async Task<RehearsalFailure?> RunAsync(BackupRepository repository, CancellationToken cancellation)
    {
        // A new member receives these files shortly after its start.
        if (!File.Exists(repository.OptionsFile) || !File.Exists(repository.ConfigFile)) return null;
        string? obstacle = Executable.WhyNotRun(BackupRepository.Program) is not null ? "pgBackRest cannot be run; install the package pgbackrest"
            : ArchiveDirectory(repository) is { } directory ? WhyNotMounted(directory)
            : await WhyNotListedAsync(repository, cancellation);
        return obstacle is null ? null : new(ProblemCodes.Repository, $"this member cannot archive WAL as a primary: {obstacle}");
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
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return null;
        }
    }
}
