using System.Collections.Immutable;
using System.Diagnostics;
using Npgsql;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Status;

/// <summary>What became of duties about slots.</summary>
/// <param name="Done">Those that were carried out.</param>
/// <param name="Problems">What did not work, one sentence each.</param>
public sealed record SlotChanges(ImmutableArray<SlotDuty> Done, ImmutableArray<string> Problems)
{
    /// <summary>How long the statements took, without the login, in milliseconds.</summary>
    public long WorkMs { get; init; }
}

/// <summary>Replication slots, by which nodes keep the WAL that others still need. What is done about them is decided by <see cref="SlotPlan"/>.</summary>
public static class Slots
{
    private const string Kept = $"FROM pg_catalog.pg_replication_slots WHERE slot_name = '{SlotPlan.Keeper}' AND restart_lsn IS NOT NULL";

    /// <summary>The slot of a member.</summary>
    public static string NameOf(NodeName member) => SlotNames.Of(member);

    /// <summary>
    /// Carries duties out, each for itself: one that fails costs the others nothing. What was done by somebody else in between, or is in use by now, is no
    /// problem: the next look at PostgreSQL shows it.
    /// </summary>
    /// <param name="server">The instance.</param>
    /// <param name="replication">The instance for replication connections.</param>
    /// <param name="duties">What to do.</param>
    /// <param name="cancellation">Ends it between two statements.</param>
    public static async Task<SlotChanges> CarryOutAsync(LocalServer server, LocalServer replication, ImmutableArray<SlotDuty> duties,
        CancellationToken cancellation)
    {
        var done = ImmutableArray.CreateBuilder<SlotDuty>();
        var problems = ImmutableArray.CreateBuilder<string>();
        if (duties.All(static duty => duty.Step == SlotStep.Keep)) return new([], []);
        var work = new Stopwatch();
        try
        {
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            work.Start();
            // First what is missing: a keeper that was left may be there for it, and who frees a slot makes another.
            foreach (SlotDuty duty in duties.OrderBy(static duty => duty.Name == SlotPlan.Keeper ? 2 : duty.Step == SlotStep.Free ? 1 : 0))
            {
                if (duty.Step == SlotStep.Keep) continue;
                try
                {
                    string? problem = null;
                    if (duty.Step == SlotStep.Free) problem = await SlotKeeper.FreeAsync(connection, replication, duty, cancellation);
                    else foreach (string sql in Statements(duty, connection.PostgreSqlVersion.Major)) await ExecuteAsync(connection, sql, cancellation);
                    if (problem is null) done.Add(duty);
                    else problems.Add($"slot {duty.Name}: {problem}");
                }
                catch (PostgresException e)
                    when (e.SqlState is PostgresErrorCodes.DuplicateObject or PostgresErrorCodes.UndefinedObject or PostgresErrorCodes.ObjectInUse)
                {
                    // Made, dropped or taken since the look at it.
                }
                catch (PostgresException e)
                {
                    problems.Add($"slot {duty.Name}: {e.MessageText}");
                }
            }
        }
        catch (Exception e) when (InstanceCommands.IsExpected(e))
        {
            problems.Add(ErrorText.Of(e));
        }
        return new(done.ToImmutable(), problems.ToImmutable()) { WorkMs = work.ElapsedMilliseconds };
    }

    internal static async Task ExecuteAsync(NpgsqlConnection connection, string sql, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = new(sql, connection);
        await command.ExecuteNonQueryAsync(cancellation);
    }

    /// <summary>Ends the session that reads from a slot, and waits until it has let go of it.</summary>
    internal static string Disconnect(string name) =>
        $"SELECT pg_catalog.pg_terminate_backend(active_pid, 2000) FROM pg_catalog.pg_replication_slots WHERE slot_name = {Users.Literal(name)} AND "
            + $"active_pid IS NOT NULL";

    /// <summary>Makes PostgreSQL copy logical slots to standbys, from version 17 on.</summary>
    public static async Task<SlotChanges> MarkAsync(PostgresSettings settings, SlotDuty duty, CancellationToken cancellation) =>
        await FailoverMark.SetAsync(settings, duty, cancellation) is { } problem ? new([], [$"slot {duty.Name}: {problem}"]) : new([duty], []);

    private static string[] Statements(SlotDuty duty, int major)
    {
        string name = Users.Literal(duty.Name);
        string create = duty.Feed is { } feed
            ? $"SELECT pg_catalog.pg_create_logical_replication_slot({name}, "
                + $"{Users.Literal(feed.Plugin)}{(major >= FeedCopies.CopyingMajor ? ", failover => true" : "")})"
            : $"SELECT pg_catalog.pg_create_physical_replication_slot({name}, true)";
        string drop = $"SELECT pg_catalog.pg_drop_replication_slot({name})";
        return duty.Step switch
        {
            // Where a keeper was left, its WAL goes back at least as far as that of a new slot.
            SlotStep.Create when duty.Feed is null =>
                [$"SELECT pg_catalog.pg_copy_physical_replication_slot(slot_name, {name}) {Kept}", $"{create} WHERE NOT EXISTS (SELECT {Kept})"],
            SlotStep.Create => [create],
            SlotStep.Advance => [$"SELECT pg_catalog.pg_replication_slot_advance({name}, '{duty.Position}')"],
            SlotStep.Renew => [drop, create],
            // Its consumer has to go to the primary, and would be back in a moment.
            SlotStep.Drop when duty.Rule == SlotRule.LeftOver =>
                [Disconnect(duty.Name), drop],
            SlotStep.Drop => [drop],
            _ => [],
        };
    }
}
