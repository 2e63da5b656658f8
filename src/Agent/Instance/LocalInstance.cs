using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Agent.Instance;

/// <summary>
/// The parts of src/Postgres that serve one instance, made anew when settings change. The controller stays: it knows the processes.
/// </summary>
public sealed class LocalInstance : IAsyncDisposable
{
    private const string KerberosVariable = "PGKRBSRVNAME";
    private static readonly string? GivenKerberosService = Environment.GetEnvironmentVariable(KerberosVariable);

    private readonly ILoggerFactory loggers;
    private readonly GuardKeeper guard;
    private volatile Parts parts;
    private volatile FormerStart? former;
    private volatile string group = "";

    /// <summary>Prepares; touches nothing.</summary>
    public LocalInstance(PostgresSettings settings, GuardKeeper guard, ILoggerFactory loggers)
    {
        (this.loggers, this.guard) = (loggers, guard);
        Controller = guard.CreateController(settings.DataDir, settings.Binary("postgres"), Path.Combine(settings.StateDirectory, "postgresql.log"),
            loggers.CreateLogger<InstanceController>());
        parts = Make(settings);
        Jobs = new(static () => BootClock.NowMs, loggers.CreateLogger<BackgroundJobs>());
    }

    /// <summary>Launches, promotes, stops and kills.</summary>
    public InstanceController Controller { get; }

    /// <summary>Whether the agent must not write to the data directory, because an operator may be restoring it.</summary>
    public Func<bool> IsLeftToOperator { get; init; } = static () => false;

    /// <summary>Creates the background jobs for this instance. Without an HA loop, their errors are only logged.</summary>
    public BackgroundJobs Jobs { get; init; }

    /// <summary>Watches recovery without SQL.</summary>
    public RecoveryMonitor Recovery { get; } = new();

    /// <summary>The calls of <c>archive_command</c> that have outlived PostgreSQL.</summary>
    public RunningCalls ArchiveCalls => new(Settings.DataDir, guard.Files.Directory);
    /// <summary>Knows which volumes must be mounted; null where the directory is only observed.</summary>
    public DataVolumes? Volumes { get; init; }

    /// <summary>Remembers the directory for the next agent; null where the directory is only observed.</summary>
    public ManagedDirectory? Managed { get; init; }

    /// <summary>See <see cref="StateMachine.DataSafety.DivergedDataRules.OwnsTimeline"/>; null while that is unknown.</summary>
    public Func<bool?> OwnsTimeline { get; init; } = static () => null;

    /// <summary>Whether a mount, a rename or a changed link has replaced the running server's directory.</summary>
    public bool IsDirectoryReplaced =>
        Controller.Current is { } running && DirectoryIdentity.IsReplaced(Settings.DataDir, running.Pid);

    /// <summary>Marks the directory that has replaced the running server's. Returns whether there is one.</summary>
    public bool MarkReplacedDirectory()
    {
        if (!IsDirectoryReplaced) return false;
        new StandbyMarkFile(Settings.DataDir, Settings.Name).NoteReplacement(sparesBackup: false);
        return true;
    }

    /// <summary>Settings in force.</summary>
    public PostgresSettings Settings => parts.Settings;

    /// <summary>Writes configuration files.</summary>
    public ServerConfiguration Configuration => parts.Configuration;

    /// <summary>Whether the cluster says for whom commits wait; null as long as the file cannot be read that tells it.</summary>
    public bool? AreNamesManaged
    {
        get
        {
            try
            {
                return new SynchronousNames(Settings).IsManaged;
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                return null;
            }
        }
    }

    /// <summary>What PostgreSQL did not start with, and therefore has as it was before; null when it has everything as configured.</summary>
    public FormerStart? Former { get => former; set => former = value; }

    /// <summary>The id of the Raft group whose log says who was promoted; empty before it is known.</summary>
    public string Group { get => group; set => group = value; }

    /// <summary>Forgets of it what people have corrected in files of their own, which are read for that.</summary>
    public void ForgetCorrected()
    {
        if (former is { HasFiles: true } known) Interlocked.CompareExchange(ref former, known.WithoutCorrected(), known);
    }

    /// <summary>Asks PostgreSQL for its status.</summary>
    public StatusReader Reader => parts.Reader;

    /// <summary>Commands on connections of their own.</summary>
    public InstanceCommands Commands => parts.Commands;

    /// <summary>Log of a component.</summary>
    public ILogger<T> Logger<T>() => loggers.CreateLogger<T>();

    /// <summary>Takes new settings.</summary>
    public async Task ChangeAsync(PostgresSettings settings)
    {
        Parts old = parts;
        parts = Make(settings, old.Reader);
        await old.Reader.DisposeAsync();
        await old.Commands.DisposeAsync();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await parts.Reader.DisposeAsync();
        await parts.Commands.DisposeAsync();
        Controller.Dispose();
    }

    private static Parts Make(PostgresSettings settings, StatusReader? before = null)
    {
        // As in Patroni: PostgreSQL and everybody's scripts are started with it.
        Environment.SetEnvironmentVariable(KerberosVariable, settings.Superuser.Options.GetValueOrDefault("krbsrvname") ?? GivenKerberosService);
        var reader = new StatusReader(settings, before);
        return new(settings, new(settings), reader, new(settings, reader));
    }

    private sealed record Parts(PostgresSettings Settings, ServerConfiguration Configuration, StatusReader Reader, InstanceCommands Commands);
}
