using System.Diagnostics;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.Postgres.Upgrades;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>The agent's checks take nothing from a database that its applications would miss.</summary>
public sealed class CheckCostTests
{
    [Fact]
    public async Task A_login_without_a_time_limit_waits_for_the_lookup_of_its_host() =>
        Assert.True(await HostLookup.LoginAsync("Host=localhost;Timeout=0;SSL Mode=Disable", new Dictionary<string, string>(),
            static (_, _) => Task.FromResult(true), default));

    /// <summary>PostgreSQL 15 leaks the regular expressions at each reading of the view.</summary>
    [Fact]
    public async Task The_backend_of_the_status_session_does_not_grow_with_regular_expressions_in_pg_ident()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("mapped");
        await File.AppendAllLinesAsync(Path.Combine(primary.Settings.DataDir, "pg_ident.conf"),
            Enumerable.Range(0, 300).Select(static number => $"map /^(\\w+)@domain{number}\\.example$ \\1"));
        await using LocalServer server = LocalServer.ForPolling(primary.Settings, null);
        await using StatusSession session = await StatusSession.OpenAsync(server, primary.Settings, QueryTimeout.Login);
        StatusSession current = session;
        async Task<long> BytesAfterAsync(int readings)
        {
            for (int i = 0; i < readings; i++)
            {
                // A change of the configuration keeps the backend.
                current = current.For(server, primary.Settings with { })!;
                Assert.Empty(await current.ReadFileErrorsAsync(default));
            }
            using var backend = Process.GetProcessById(session.Backend);
            return backend.PrivateMemorySize64;
        }
        long before = await BytesAfterAsync(2);
        Assert.InRange(await BytesAfterAsync(20) - before, long.MinValue, 2 << 20);
    }

    [Theory]
    [InlineData(20, 0)]
    [InlineData(1_000, 19_000)]
    [InlineData(30_000, 60_000)]
    public void Slow_advances_of_logical_slots_get_a_bounded_pause(long workMs, long pauseMs) =>
        Assert.Equal(pauseMs, AdvancePace.After(workMs, nowMs: 0).NextMs);

    [Theory]
    [InlineData(6_000, 6_000, 1)]
    [InlineData(1_900, 1_900, 2)]
    [InlineData(3_000, 200, 5)]
    [InlineData(0, 0, 8)]
    public void Parallel_dumps_share_their_part_of_the_lock_table(long largest, long others, int jobs) =>
        Assert.Equal(jobs, SchemaRehearsal.DumpJobs(locks: 3_872, [.. Enumerable.Repeat(others, 20), largest], most: 8));
}
