using System.Data.Common;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Verbs;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Restoring;

/// <summary>
/// The steps of <c>restore</c>, as people take them: begin, look, then accept or cancel. Each may be interrupted and taken again: what there is stands in the
/// files of the copy, and the cluster goes on with the data that it has until one restart of its primary.
/// </summary>
internal sealed class Restore(ClusterClient cluster, NodeConfiguration node, PostgresSettings settings, Terminal terminal)
{
    private const int PatienceMs = 20_000, LogTailBytes = 3000;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);
    private readonly RestoredCopy copy = new(settings);

    /// <summary>Nothing is asked.</summary>
    public bool IsForced { get; init; }

    /// <summary>The timeline that the operator selected; null to choose it by the target.</summary>
    public TimelineId? Timeline { get; init; }

    /// <summary>Only backups that ended before this time are used.</summary>
    public DateTimeOffset? BackupBefore { get; init; }

    /// <summary>Restores beside the data in use, which nobody notices.</summary>
    public async Task BeginAsync(RecoveryTarget target, string? name, CancellationToken cancellation)
    {
        await RequirePrimaryAsync(cancellation);
        if (copy.Note is { IsFilled: false } other && copy.IsBusy)
        {
            throw new CliException($"data are being restored already, to {other.Target}, since {other.Begun.LocalDateTime:HH:mm:ss}; --cancel ends that");
        }

        var method = Method(name);
        RestoreSite site = await AskPostgresAsync(() => copy.SurveyAsync(cancellation));
        if (RestoreRules.WhyNotBegun(site, method.Name, method.MapTablespaces) is { } refusal)
        {
            throw new CliException(refusal);
        }

        var ends = await TimelineEnds.ReadAsync(cluster, cancellation);
        var (plan, unplanned) = await AskPostgresAsync(() => copy.PlanAsync(target, Timeline, ends, cancellation));
        if (plan is null)
        {
            throw new CliException(unplanned!);
        }

        terminal.Output.WriteLine($"The data of {settings.Scope} as of {target} are restored into {copy.DataDir}, by bootstrap.{method.Name}.");
        terminal.Output.WriteLine("PostgreSQL goes on meanwhile, and nothing changes before you have looked at them and accepted them.");
        Confirm("Do you want to begin?");
        using var interrupted = new CancellationTokenSource();
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, signal =>
        {
            signal.Cancel = true;
            interrupted.Cancel();
        });
        string? problem;
        try
        {
            terminal.Output.WriteLine("Waiting until the archive has everything up to now ...");
            var (archived, behind) = await AskPostgresAsync(() => copy.ArchiveAsync(interrupted.Token));
            if (behind is not null)
            {
                terminal.Error.WriteLine($"Warning: {behind}. The restore fails if it needs WAL that is not in the archive");
            }
            else if (archived is null && target == RecoveryTarget.Latest)
            {
                terminal.Error.WriteLine("Warning: archive_mode is off, so the restore cannot verify that it gets all WAL. Check the time of the last "
                    + "restored transaction before you accept the data");
            }

            plan = plan with { Archived = archived, BackupBefore = BackupBefore };
            terminal.Output.WriteLine("Restoring ...");
            problem = await copy.MakeAsync(method, plan, line => terminal.Output.WriteLine("  " + line), interrupted.Token);
        }
        catch (OperationCanceledException)
        {
            problem = "it was interrupted";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problem = e.Message;
        }

        if (problem is not null)
        {
            // The log is removed with the copy, and only the log has the messages of restore_command.
            if (File.Exists(copy.LogFile))
            {
                terminal.Error.WriteLine($"The end of the recovery log:\n{DurableFile.Tail(copy.LogFile, LogTailBytes).TrimEnd()}");
            }

            throw new CliException($"{problem}. Nothing has changed{(copy.Remove() is { } left ? $"; {left}" : "")}");
        }

        await TellAsync(cancellation);
    }

    /// <summary>Says what there is, and what can be done with it.</summary>
    public async Task TellAsync(CancellationToken cancellation)
    {
        if (copy.Note is not { } note)
        {
            terminal.Output.WriteLine("Nothing is restored here. Begin with: patroni-raft restore --to '2026-12-23 21:10:00+00'");
            return;
        }

        if (!note.IsFilled)
        {
            terminal.Output.WriteLine($"{copy.DataDir} {(copy.IsBusy ? "is being filled" : "was begun and not finished")}: the data as of {note.Target}.");
            terminal.Output.WriteLine("  patroni-raft restore --cancel      ends that and removes it");
            return;
        }

        if (await copy.RecoverAsync(note, cancellation) is { } problem)
        {
            throw new CliException($"the restored data cannot be used: {problem}");
        }

        note = copy.Note!;
        var last = await copy.LastTransactionAsync(note, cancellation);
        terminal.Output.WriteLine(
            $"The data as of {note.Target} are restored{(string.IsNullOrEmpty(last) ? "" : $"; their last transaction is of {last}")}. Look at them, on this "
                + $"machine:");
        terminal.Output.WriteLine($"  {copy.PsqlCommand(note)}");
        if (note.Timeline.IsKnown)
        {
            terminal.Output.WriteLine($"Recovery followed timeline {note.Timeline}.");
        }

        terminal.Output.WriteLine("Then choose:");
        terminal.Output.WriteLine("  patroni-raft restore --accept      makes them the cluster's, with one restart; the former data are kept");
        terminal.Output.WriteLine("  patroni-raft restore --to TIME     restores another time instead");
        terminal.Output.WriteLine("  patroni-raft restore --cancel      removes them; nothing has changed");
    }

    /// <summary>Has the primary come back with the restored data, and sees the others follow.</summary>
    public async Task AcceptAsync(CancellationToken cancellation)
    {
        ClusterView view = await RequirePrimaryAsync(cancellation);
        if (copy.Note is not { IsFilled: true } note)
        {
            throw new CliException("nothing is restored that could be accepted; begin with --to TIME");
        }

        var keptAt = copy.KeptAt(DateTimeOffset.UtcNow);
        var places = string.Join(" and ", copy.PlacesKept(keptAt));
        ClusterVerb.PrintMembers(view, terminal);
        terminal.Output.WriteLine(
            $"{settings.Scope} goes back to {note.Target}: what was committed later is in it no more. PostgreSQL of {node.Name} restarts for it.");
        terminal.Output.WriteLine($"The data that are in use now are kept in {places}.");
        Confirm("Are you sure?");
        if (await copy.FinishAsync(keptAt, cancellation) is { } problem)
        {
            throw new CliException($"{problem}. Nothing has changed");
        }

        var (data, unread) = await copy.ReadFinishedAsync(cancellation);
        if (data is null)
        {
            throw new CliException($"{unread}. Nothing has changed");
        }

        await copy.CommitOnPrimaryAsync(cancellation);
        var answer = await Busy.WhileAsync($"restarting {node.Name}",
            () => cluster.Api.ChangeOnlyAsync(ClusterView.Api(view.Leader!)!, HttpMethod.Post, "/restart",
            SettingMap.Empty.With("restored", new SettingScalar("true", SettingScalarKind.Boolean)), cancellation), terminal);
        if (!answer.IsSuccess)
        {
            throw new CliException($"{answer.Body.Trim()}. The cluster has the data that it had; the restored ones are still there");
        }

        // Whoever stops waiting leaves nothing undone here.
        copy.Remove();
        terminal.Output.WriteLine($"{node.Name} has the data as of {note.Target}. Its former data are in {places}: remove them when nobody misses anything.");
        await Followers.SeeThemFollowAsync(cluster, node.Name.Value, data.Timeline.Value, terminal, cancellation);
        terminal.Output.WriteLine(
            $"Success: {settings.Scope} is back at {note.Target}. Make a new backup now: a replica that is made from an older one may have what was left "
                + $"behind");
    }

    /// <summary>Removes the copy.</summary>
    public Task CancelAsync()
    {
        if (copy.Note is null)
        {
            throw new CliException("nothing is restored here");
        }

        if (copy.Remove() is { } left)
        {
            throw new CliException(left);
        }

        terminal.Output.WriteLine("Success: the restored data are removed; the cluster has the data that it had");
        return Task.CompletedTask;
    }

    private async Task<ClusterView> RequirePrimaryAsync(CancellationToken cancellation)
    {
        if (copy.WhyNotHere() is { } elsewhere)
        {
            throw new CliException(elsewhere);
        }

        var view = await cluster.ReadAsync(cancellation);
        var leader = view.Leader is { } member ? ClusterView.Name(member) : null;
        return leader is null ? throw new CliException($"{settings.Scope} has no primary: see \"A new cluster from a backup\" in docs/backup.md")
            : leader != node.Name.Value ? throw new CliException($"{leader} is the primary: run this there, or switch over to {node.Name} first")
            : view.IsPaused ? throw new CliException("the cluster is paused, and the other members would not follow; resume it first")
            : view;
    }

    private CustomBootstrap Method(string? name)
    {
        var all = node.Bootstrap.Methods;
        var known = string.Join(", ", all.Select(static method => method.Name));
        return name is not null
            ? all.FirstOrDefault(method => method.Name == name)
                ?? throw new CliException($"bootstrap.{name} has no command{(known.Length > 0 ? $"; there is {known}" : "")}")
            : node.Bootstrap.Method ?? (all is [var only] ? only : throw new CliException(all.IsEmpty
                ? "nothing says how a backup is restored: add a section with a command below bootstrap, as in docs/backup.md"
                : $"choose with --method who restores the backup: {known}"));
    }

    private void Confirm(string question)
    {
        if (!IsForced && !terminal.Confirm(question))
        {
            throw new CliException("Aborting; nothing has changed");
        }
    }

    private static async Task<T> AskPostgresAsync<T>(Func<Task<T>> ask)
    {
        for (var begun = Environment.TickCount64; ; await Task.Delay(Pause))
        {
            try
            {
                return await ask();
            }
            catch (Exception e) when (e is DbException or SocketException or TimeoutException)
            {
                // It leads the cluster, so it runs; a busy machine may take longer than a login should.
                if (Environment.TickCount64 - begun > PatienceMs) throw new CliException($"PostgreSQL on this machine does not answer: {e.Message}");
            }
        }
    }
}
