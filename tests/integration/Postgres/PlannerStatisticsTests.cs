using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Npgsql;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Upgrades;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

public sealed class PlannerStatisticsTests
{
    [Fact]
    public async Task A_working_session_is_seen_and_a_parent_with_a_hung_foreign_partition_is_named()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("analyzed");
        var sessions = new ToolSessions(primary.Settings);
        Task computing = primary.SqlAsync($"SET application_name = '{sessions.Name}'; DO 'BEGIN LOOP END LOOP; END'");
        // The first look at a session always counts as progress.
        await Wait.UntilAsync("the session to be seen working", () => sessions.AreWorking() && sessions.AreWorking());
        await sessions.TerminateAsync(default);
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => computing);

        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        await primary.SqlAsync($"""
            CREATE EXTENSION postgres_fdw SCHEMA public;
            CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '127.0.0.1', port '{((IPEndPoint)silent.LocalEndpoint).Port}');
            CREATE USER MAPPING FOR PUBLIC SERVER far;
            CREATE TABLE public.parted (id int) PARTITION BY RANGE (id); CREATE FOREIGN TABLE public.far PARTITION OF public.parted DEFAULT SERVER far
            """);
        ConcurrentQueue<string> reports = [];
        var limit = new ProgressLimit("ANALYZE", TimeSpan.FromSeconds(2)) { Report = reports.Enqueue };

        List<string> findings = await PlannerStatistics.RebuildAsync(primary.Settings, (await primary.ControlAsync()).MajorVersion, limit, default);

        Assert.Contains(findings, static finding => finding.Contains("public.parted", StringComparison.Ordinal));
        Assert.Contains(reports, static report => report.Contains("public.parted", StringComparison.Ordinal));
    }
}
