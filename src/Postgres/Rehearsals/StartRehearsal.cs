using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>Checks that the running server could start again and be promoted. One round runs at a time.</summary>
public sealed class StartRehearsal
{
    private const string WouldNotStart = "PostgreSQL would not start again, because ";
    private string? passedTrial;

    /// <summary>Whether a file that the agent writes is missing, or was replaced by a file that lacks the agent's settings.</summary>
    public static bool LacksOwnFile(PostgresSettings settings)
    {
        var own = new UserFiles(settings);
        return DurableFile.TryRead(own.Configuration)?.StartsWith(UserFiles.HeaderStart, StringComparison.Ordinal) != true
            || (!File.Exists(own.Hba) && !settings.Parameters.ContainsKey("hba_file"))
            || (!File.Exists(own.Ident) && !settings.Parameters.ContainsKey("ident_file"));
    }

    /// <summary>Runs a round. Without the server's facts, only programs and directories are checked.</summary>
    public async Task<IEnumerable<RehearsalFailure>> RunAsync(PostgresSettings settings, ServerFacts? server, CancellationToken cancellation)
    {
        List<RehearsalFailure> found = [];
        if (await WhyNoStartAsync(settings, server, cancellation) is { } obstacle)
            found.Add(new(ProblemCodes.StartFiles, PublicText.OfParameters(obstacle, settings)));
        IEnumerable<string> tablespaces = AttachedDirectories.Links(settings.DataDir).Where(static link => !link.IsWal).Select(static link => link.Target);
        if (InnerTablespaces.Describe(tablespaces, settings.DataDir) is { } inner) found.Add(new(ProblemCodes.InnerTablespace, inner));
        // The agent watches a managed certificate when it renews it.
        if (server?.NextStart is { } next && next["ssl"] == "on" && !ServerCertificate.IsManaged(next["ssl_cert_file"])
            && await TlsProbe.HandshakeAsync(settings, null, cancellation) is { Served: not null, Problem: { } problem })
            found.Add(new(ProblemCodes.Certificate, $"{problem}; renew {next["ssl_cert_file"]}, and run 'patroni-raft reload CLUSTER MEMBER'"));
        return found;
    }

    private static async Task<string?> WhyNoProgramAsync(PostgresSettings settings, int? major, CancellationToken cancellation)
    {
        foreach (string program in new[] { "postgres", "pg_controldata" }.Select(settings.Binary))
        {
            (string? obstacle, string? version) = await ProgramTrial.RunAsync(program, "--version", cancellation);
            if (obstacle is not null) return $"{obstacle}; install it again";
            if (major is not null && Installation.Parse("", version ?? "") is { } installed && installed.Major != major)
                return $"{program} has version {installed.Major}; install version {major} again, or correct postgresql.bin_dir";
        }
        return null;
    }

    /// <summary>A new port in <c>postgresql.listen</c> takes effect only at the next start.</summary>
    private static string? WhyNoPort(PostgresSettings settings)
    {
        if (PostmasterPidFile.Read(settings.DataDir) is not { } running || running.Port == settings.Port) return null;
        foreach (string host in settings.ListenAddresses)
        {
            if (!IPAddress.TryParse(host switch { "*" => "0.0.0.0", "localhost" => "127.0.0.1", _ => host }, out IPAddress? address)) continue;
            try
            {
                using var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
                socket.Bind(new IPEndPoint(address, settings.Port));
            }
            catch (SocketException error)
            {
                return $"it cannot listen on port {settings.Port} of {host} ({ErrorText.Of(error)}); free the port, or correct postgresql.listen";
            }
        }
        return null;
    }

    private async Task<string?> WhyNoStartAsync(PostgresSettings settings, ServerFacts? server, CancellationToken cancellation)
    {
        if (PostmasterPidFile.Read(settings.DataDir) is { } file && DirectoryIdentity.IsReplaced(settings.DataDir, file.Pid))
            return StartFiles.WhenReplaced(settings);
        string? cause = await WhyNoProgramAsync(settings, server?.Major, cancellation)
            ?? StartFiles.OfDirectories(settings).FirstOrDefault() ?? DataDirectorySetting.WhyRefused(settings)
            ?? WhyNoPort(settings);
        if (cause is not null) return WouldNotStart + cause;
        if (server is null) return null;
        if (StartFiles.OfParameters(settings, server.NextStart).FirstOrDefault() is { } path) return WouldNotStart + path;
        string meminfo = DurableFile.TryRead("/proc/meminfo") ?? "";
        if (MemoryCheck.WhyTooSmall(server.NextStart, meminfo, isRunning: true) is { } shortage)
            return $"{WouldNotStart}{shortage.Cause}; provide more, or set {shortage.Remedy}";
        long limit = MachineSize.MemoryOf(static file => DurableFile.TryRead(file));
        if (MemoryCheck.WhyOverLimit(server.NextStart, meminfo, limit) is { } excess) return excess;
        if (server.Lists["receiver"].FirstOrDefault() is { } receiver)
            return $"this member could not start streaming, because {receiver} is missing; install the PostgreSQL server package again";
        if (PreloadLibraries.Check(server.NextStart, settings.Binary("postgres"), server.Major) is [(var library, _), ..])
            return $"{library.Name} is no longer valid ({library.Reason}); install the library again, or remove it from that setting";
        if (LogPlace.FindMissing(settings, server.NextStart) is { } log)
            return $"{log.Reason}; create that directory for user {Environment.UserName}, or correct {log.Name}";
        // At a promotion, PostgreSQL stops with a fatal error if it cannot delete the file.
        if (server.InRecovery && !SignalFiles.HasStandby(settings.DataDir) && !SignalFiles.HasRecovery(settings.DataDir))
            return "a promotion would fail, because standby.signal was deleted; run 'patroni-raft restart CLUSTER MEMBER'";
        return await WhyTrialFailsAsync(settings, server.NextStart, cancellation);
    }

    /// <summary>The trial runs the server's program, so it is repeated only after a parameter or a TLS file has changed.</summary>
    private async Task<string?> WhyTrialFailsAsync(
        PostgresSettings settings, ImmutableSortedDictionary<string, string> parameters, CancellationToken cancellation)
    {
        IEnumerable<FileInfo> files = StartFiles.TlsFilesIn(parameters)
            .Select(file => new FileInfo(Libc.RealPath(Path.Combine(settings.DataDir, file)) ?? file));
        string inputs = string.Concat(parameters) + string.Concat(files.Select(static file => (file.LastWriteTimeUtc.Ticks, file.UnixFileMode)));
        if (inputs == passedTrial) return null;
        if (parameters.GetValueOrDefault("ssl_passphrase_command") is "") parameters = parameters.Remove("ssl_passphrase_command");
        RefusedParameter? refused = await StartTrial.RunAsync(settings, parameters, cancellation);
        passedTrial = refused is null ? inputs : null;
        return refused is null || ServerCertificate.IsManaged(parameters.GetValueOrDefault(refused.Name)) ? null
            : $"{refused.Reason}; correct {refused.Name}, or the file that it names";
    }
}
