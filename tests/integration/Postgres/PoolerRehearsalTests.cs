using System.Diagnostics;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Rehearsals;
using Patroni.Raft.Postgres.Status;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>Single rounds of the login through a real PgBouncer, which connects to the server directly.</summary>
public sealed class PoolerRehearsalTests
{
    private static readonly string PoolerRoot = Environment.GetEnvironmentVariable("PGBOUNCER_SERVER") ?? "/";
    private static readonly Credentials Role = new() { Username = "patroni_raft_proxy_1", Password = "present" };

    [Fact]
    public async Task Failed_lookup_is_reported_but_a_password_that_only_the_agent_has_is_not()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("rehearsed");
        Assert.Equal(PoolerRoleChange.Done,
            await PoolerRoles.CreateAsync(primary.Settings, Role.Username, Role.Password!, inAllDatabases: false, default));
        PostgresAddress address = new("127.0.0.1", Ports.Free());
        PoolerRehearsal quick = new(address, null, "postgres"), thorough = new(address, primary.Settings.ConnectAddress, "postgres");
        Assert.Contains("start PgBouncer", await quick.WhyNoLoginAsync(Role, default));

        string log = Path.Combine(primary.Root, "pgbouncer.log");
        using Process pooler = StartPooler(primary, address.Port, log);
        try
        {
            await Wait.UntilAsync("PgBouncer", async () =>
                await Route.AskQuietlyAsync(address, TimeSpan.FromSeconds(Wait.Seconds), default) == RouteAnswer.Answers);
            Assert.Null(await thorough.WhyNoLoginAsync(Role, default));
            Assert.DoesNotMatch("WARNING|ERROR", File.ReadAllText(log));

            await primary.SqlAsync("DROP SCHEMA patroni_raft CASCADE");
            Assert.Contains("proxy setup", await thorough.WhyNoLoginAsync(Role, default));
            foreach (PoolerRehearsal rehearsal in new[] { quick, thorough })
            {
                Assert.Null(await rehearsal.WhyNoLoginAsync(Role with { Password = "next" }, default));
                Assert.Contains("patroni_raft",
                    await rehearsal.WhyNoLoginAsync(Role with { Password = "next", SecondPassword = Role.Password }, default));
            }
        }
        finally
        {
            pooler.Kill(entireProcessTree: true);
        }
    }

    private static Process StartPooler(TestInstance primary, int port, string log)
    {
        string users = Path.Combine(primary.Root, "users"), file = Path.Combine(primary.Root, "pgbouncer.ini");
        File.WriteAllText(users, $"\"{Role.Username}\" \"{Role.Password}\"\n");
        File.WriteAllText(file, $"""
            [databases]
            * = host=127.0.0.1 port={primary.Settings.Port}
            [pgbouncer]
            listen_addr = 127.0.0.1
            listen_port = {port}
            unix_socket_dir =
            auth_type = scram-sha-256
            auth_file = {users}
            admin_users = {Role.Username}
            pool_mode = transaction
            """);
        return Product.StartProgramLogged(primary.Root, log,
        [
            "env", $"PATH={PoolerRoot}/usr/sbin:{Environment.GetEnvironmentVariable("PATH")}",
            $"LD_LIBRARY_PATH={PoolerRoot}/usr/lib/x86_64-linux-gnu", "pgbouncer", file,
        ]);
    }
}
