using System.CommandLine;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Postgres;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Proxies;

/// <summary>
/// <c>proxy sessions</c>: asks every PgBouncer for the clients behind its server sessions. PgBouncer's
/// <c>application_name_add_host</c> is no substitute. It adds a SET to most transactions, and loses the address of
/// every client that sets its name after the login.
/// </summary>
internal static class ProxySessionsVerb
{
    private static readonly string[] Columns = ["PID", "Client", "User", "Database", "PgBouncer"];

    public static Command Create(ClientOptionSet client, Terminal terminal)
    {
        var command = new Command("sessions", "Show the client address of each transaction that runs through PgBouncer. Run this on a member");
        command.SetAction(async (parsed, stop) =>
        {
            using SignedClient signed = client.OpenSigned(parsed);
            TlsReply cluster = await new TlsRollout(signed.Found, terminal).ReadAsync(stop);
            ConfigurationResult local = ConfigurationLoader.Load(client.Node(parsed, name: null));
            NodeConfiguration node = local.Configuration ?? throw new CliException(string.Join('\n', local.Problems));
            if (node.IsWitness) throw new CliException("This command needs psql. Run it on a member with PostgreSQL.");
            PoolerSettings poolers = ManagedPoolers.Of(node, [.. cluster.Proxies ?? []])
                ?? throw new CliException("The cluster has no PgBouncer. See client_addr in pg_stat_activity instead.");

            // The node's file chooses the psql that runs.
            AgentUser.Of(node).Become();
            await PrintAsync(node, poolers, terminal, stop);
        });
        return command;
    }

    /// <summary>A PgBouncer that does not answer hides none of the others' sessions, but makes the exit status 1.</summary>
    private static async Task PrintAsync(NodeConfiguration node, PoolerSettings poolers, Terminal terminal, CancellationToken cancellation)
    {
        string psql = AgentSettings.ForPostgres(node, DynamicConfiguration.Default).Binary("psql");
        var readings = await Task.WhenAll(poolers.Hosts.Select(host => PgBouncer.At(poolers, host, psql).ReadSessionsAsync(cancellation)));
        List<IReadOnlyList<string>> rows = [];
        List<string> failures = [];
        foreach ((PostgresAddress host, (PgBouncerAnswer answer, var sessions)) in poolers.Hosts.Zip(readings))
        {
            if (answer.Outcome != PgBouncerOutcome.Done) failures.Add($"The sessions of PgBouncer at {host} are missing: {answer.Text}");
            rows.AddRange(sessions.OrderBy(static session => session.ProcessId).Select(session =>
                new[] { $"{session.ProcessId}", $"{session.Client}", session.User, session.Database, $"{host}" }));
        }

        terminal.Output.WriteLine(
            PrettyTable.Draw($" Pooled sessions: {node.Scope} ", [.. Columns.Select(static column => (column, Align.Left))], rows));
        if (failures.Count > 0) throw new CliException($"{string.Join('\n', failures)}\nCheck 'patroni-raft proxy list'.");
    }
}
