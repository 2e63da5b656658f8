using Npgsql;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Slots;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Makes PostgreSQL copy a logical slot that was made without <c>failover</c>, as Patroni's are. Only the replication protocol can change that, and only while
/// nobody reads from the slot: its consumer is disconnected, and goes on where it was.
/// </summary>
internal static class FailoverMark
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    /// <summary>A slot may be called by a digit first, or by a word of the replication protocol: only in quotes any name is one.</summary>
    internal static string Command(string slot) => $"ALTER_REPLICATION_SLOT \"{slot}\" (FAILOVER true)";

    /// <summary>Does it; null for success, else why not.</summary>
    internal static async Task<string?> SetAsync(PostgresSettings settings, SlotDuty duty, CancellationToken cancellation)
    {
        PostgresAddress local = LocalServer.RunningAddress(settings, settings.Superuser);
        string passFile = Path.Combine(settings.StateDirectory, "slots-pgpass");
        try
        {
            await using LocalServer server = LocalServer.Of(settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            // After the login, which has found out which of two passwords is valid.
            PassFile.Write(passFile, [new(local, settings.Superuser)]);
            List<KeyValuePair<string, string>> conninfo = Conninfo.ToolPairs(local, settings.Superuser, duty.Feed!.Database, passFile, FeedCopies.CopyingMajor);
            conninfo.Add(new("replication", "database"));
            // It waits for the slot, and has it before the consumer is back.
            Task<ToolResult> change = Tool.RunAsync(new()
            {
                File = settings.Binary("psql"),
                Arguments = ["-X", "-w", "-d", Conninfo.Format(conninfo), "-c", Command(duty.Name)],
                WorkingDirectory = "/",
                Environment = new Dictionary<string, string>(Tool.CLocale) { ["PGOPTIONS"] = SessionOptions.OfSuperuser(settings.DataDir) },
            }, QueryTimeout.Login + Limit, cancellation: cancellation);
            while (await Task.WhenAny(change, Task.Delay(500, cancellation)) != change)
                await Slots.ExecuteAsync(connection, Slots.Disconnect(duty.Name), cancellation);
            ToolResult result = await change;
            return result.IsSuccess ? null : result.Describe();
        }
        catch (Exception e) when (InstanceCommands.IsExpected(e))
        {
            return ErrorText.Of(e);
        }
        finally
        {
            File.Delete(passFile);
        }
    }
}
