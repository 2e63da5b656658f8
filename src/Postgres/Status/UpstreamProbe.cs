using System.Globalization;
using System.Text.RegularExpressions;
using Npgsql;
using Npgsql.Replication;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Status;

/// <summary>Why a standby cannot stream. Texts that do not apply are empty.</summary>
/// <param name="MissingSegment">The WAL segment that the upstream has removed.</param>
/// <param name="SlotProblem">What is wrong with the replication slot.</param>
/// <param name="Refusal">The error with which the upstream refuses the login.</param>
public sealed record StreamProblem(string MissingSegment = "", string SlotProblem = "", string Refusal = "")
{
    /// <summary>No cause is known.</summary>
    public static StreamProblem None { get; } = new();

    /// <summary>What the end of a log says, if it is in English.</summary>
    public static StreamProblem InLog(string log)
    {
        (string segment, string slot) = ReplicationLog.Read(log);
        return new(segment, slot, ReplicationLog.Refusal(log));
    }
}

/// <summary>
/// Repeats a standby's request for WAL and judges the SQLSTATE of the answer. Unlike the log, that works in every language
/// and with every log destination. The probe confirms no position, so it never moves the slot.
/// </summary>
public static partial class UpstreamProbe
{
    private const ulong SmallestSegmentBytes = 1 << 20;
    private const string Active = "is active";

    /// <summary>Probes for a standby that answers SQL.</summary>
    public static Task<StreamProblem> RunAsync(PostgresSettings settings, InstanceStatus status, TimeSpan limit) =>
        RunAsync(settings, status.Timeline.Value, Lsn.Reached(status.ReceiveLsn, status.ReplayLsn).Value, limit);

    /// <summary>Probes for a standby that is still starting. Process titles name the awaited segment and are never translated.</summary>
    public static async Task<StreamProblem> RunAsync(PostgresSettings settings, Postmaster postmaster, TimeSpan limit)
    {
        if (StartupProcess.Activity(postmaster.Pid) is not { IsWaiting: true, Child: 0, Title: var title }
            || !title.Contains(" waiting for ", StringComparison.Ordinal) || Segment().Match(title) is not { Success: true } name
            || await DataDirectory.ReadControlDataAsync(settings, CancellationToken.None) is not ({ } control, _)) return StreamProblem.None;
        ulong position = ((ulong)Part(1) << 32) + Part(2) * (ulong)control.WalSegmentSizeBytes;
        // Without SQL it is not known whether the standby's own WAL receiver occupies the slot.
        StreamProblem found = await RunAsync(settings, Part(0), position, limit);
        return found.SlotProblem.EndsWith(Active, StringComparison.Ordinal) ? StreamProblem.None : found;

        uint Part(int index) => Convert.ToUInt32(name.Value.Substring(index * 8, 8), 16);
    }

    private static async Task<StreamProblem> RunAsync(PostgresSettings settings, uint timeline, ulong position, TimeSpan limit)
    {
        string configuration = DurableFile.TryRead(new ServerConfiguration(settings).ConfigurationFile) ?? "";
        if (new PostgresqlConf(settings).RoleIn(configuration) is not ConfiguredRole.Standby { Upstream: { } upstream }) return StreamProblem.None;
        foreach ((int index, string host) in upstream.Address.Host.Split(',').Index())
        {
            int port = upstream.Ports is { } ports ? int.Parse(ports.Split(',')[index], CultureInfo.InvariantCulture) : upstream.Address.Port;
            await using LocalServer server = LocalServer.At(new(host, port), settings.Replication, "", null);
            using QueryTimeout timeout = new(limit, CancellationToken.None);
            // An earlier position in the same segment makes an idle server answer at once.
            if (await AskAsync(server, upstream, timeline, position - position % SmallestSegmentBytes, timeout) is { } answer) return answer;
        }
        return StreamProblem.None;
    }

    /// <summary>Null if the standby would go on to the next server.</summary>
    private static async Task<StreamProblem?> AskAsync(
        LocalServer server, Upstream upstream, uint timeline, ulong position, QueryTimeout timeout)
    {
        bool isLoggedIn = false;
        try
        {
            await using var connection = await server.OpenReplicationAsync<PhysicalReplicationConnection>(timeout);
            isLoggedIn = true;
            if (upstream.MustBeWritable && await connection.Show("transaction_read_only", timeout.Token) == "on") return null;
            PhysicalReplicationSlot? slot = upstream.SlotName is { } name ? new(name) : null;
            await foreach (XLogDataMessage _ in connection.StartReplication(slot, new(position), timeout.Token, timeline)) break;
            return StreamProblem.None;
        }
        catch (PostgresException error)
        {
            return error.SqlState switch
            {
                PostgresErrorCodes.CannotConnectNow => null,
                _ when !isLoggedIn => new(Refusal: ErrorText.Of(error)),
                PostgresErrorCodes.UndefinedFile => new(Segment().Match(error.MessageText).Value),
                PostgresErrorCodes.UndefinedObject => OfSlot("does not exist"),
                PostgresErrorCodes.ObjectInUse => OfSlot(Active),
                PostgresErrorCodes.ObjectNotInPrerequisiteState when error.Routine == "ReplicationSlotAcquire" => OfSlot("has been invalidated"),
                _ => StreamProblem.None,
            };
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return null;
        }

        StreamProblem OfSlot(string problem) => new(SlotProblem: $"replication slot {upstream.SlotName} {problem}");
    }

    [GeneratedRegex("[0-9A-F]{24}")]
    private static partial Regex Segment();
}
