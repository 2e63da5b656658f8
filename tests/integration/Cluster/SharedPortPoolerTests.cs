using System.Collections.Immutable;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.IntegrationTests.Api;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using AdminConsole = Patroni.Raft.Agent.Poolers.PgBouncer;
using PgBouncer = Patroni.Raft.Tests.Shared.PgBouncer;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Four PgBouncer processes listen on one port (<c>so_reuseport</c>). The test asks each of them on its own Unix socket.</summary>
public sealed class SharedPortPoolerTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(Wait.Seconds);

    [Fact]
    public Task Check_tests_the_login_and_switchover_leaves_no_process_paused() => WithProcessesAsync(static async (cluster, processes) =>
    {
        cluster.Document["pooler"] = PgBouncer.Section(processes[0]);
        cluster.Document["pooler"]!["password"] = "wrong";
        cluster.Document["pooler"]!["pause_timeout"] = 30;
        cluster.Document["pooler"]!["resume_timeout"] = 120;
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            await Wait.UntilAsync("the feature level for poolers",
                async () => (int)(await cluster.StateAsync())["feature_level"]! >= StateMachine.Values.FeatureLevels.ClientsHeldLevel);
            Task<Printed> CheckAsync() => cluster.CommandAsync("switchover", "--check");
            await Wait.UntilAsync("the check to name the password",
                async () => await CheckAsync() is { ExitCode: 1 } check && check.Output.Contains("pooler.password", StringComparison.Ordinal));

            cluster.Document["pooler"]!["password"] = PgBouncer.AdminPassword;
            cluster.WriteFile();
            foreach (TestNode node in cluster.Nodes)
            {
                node.SignalAgent(ProcessControl.SigHup);
                await Wait.UntilAsync($"{node.Name} to log in",
                    async () => (string?)(await node.GetAsync("/poolers")).Json?["poolers"]?[0]?["state"] == "ready");
            }
            await Wait.UntilAsync("the check to pass", async () => (await CheckAsync()).ExitCode == 0);

            // As after a pause by an agent that has died since.
            foreach (PgBouncer process in processes[1..]) await process.OrderAsync($"PAUSE {PgBouncer.Database}");
            (_, TestNode primary) = await cluster.SwitchOverAsync();
            await primary.EventTimeAsync(0, "clients_resumed");
            Assert.DoesNotContain(true, await PausedAsync(processes, namesDatabase: true));
        });
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task Pause_and_resume_reach_every_process(bool namesDatabase) => WithProcessesAsync(async (_, processes) =>
    {
        ImmutableArray<string> databases = namesDatabase ? [PgBouncer.Database] : [];
        AdminConsole console = ConsoleOf(processes[0], PgBouncer.Admin, PgBouncer.AdminPassword);
        // One pause may miss a process, with a probability of about 1 in 10,000.
        for (int i = 0; i < 2 && !(await PausedAsync(processes, namesDatabase)).All(static paused => paused); i++)
            Assert.Equal(PgBouncerOutcome.Done, (await console.PauseAsync(databases, Limit, default)).Outcome);
        Assert.DoesNotContain(false, await PausedAsync(processes, namesDatabase));
        Assert.Equal(PgBouncerOutcome.Done, (await console.ResumeAsync(databases, default)).Outcome);
        Assert.DoesNotContain(true, await PausedAsync(processes, namesDatabase));
    });

    [Fact]
    public Task Login_requires_the_password_of_an_administrator() => WithProcessesAsync(static async (_, processes) =>
    {
        async Task<PgBouncerOutcome> LoginAsync(string user, string password) =>
            (await ConsoleOf(processes[0], user, password).ReadDatabasesAsync(default)).Answer.Outcome;
        Assert.Equal(PgBouncerOutcome.Done, await LoginAsync(PgBouncer.Admin, PgBouncer.AdminPassword));
        Assert.Equal(PgBouncerOutcome.LockedOut, await LoginAsync(PgBouncer.Admin, "wrong"));
        Assert.Equal(PgBouncerOutcome.Refused, await LoginAsync("postgres", TestCluster.SuperuserPassword));
    });

    private static Task<bool[]> PausedAsync(PgBouncer[] processes, bool namesDatabase) =>
        Task.WhenAll(processes.Select(process => namesDatabase ? process.HoldsBackAsync(PgBouncer.Database) : process.IsPausedAsWholeAsync()));

    private static AdminConsole ConsoleOf(PgBouncer pooler, string user, string password) =>
        new(new("127.0.0.1", pooler.Port), new() { Username = user, Password = password }, Path.Combine(Product.PostgresBinaries, "psql"));

    private static async Task WithProcessesAsync(Func<TestCluster, PgBouncer[], Task> scenario)
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2 });
        await using Haproxy haproxy = await Haproxy.StartAsync(cluster);
        int port = Ports.Free();
        List<PgBouncer> processes = [];
        try
        {
            for (int i = 0; i < 4; i++) processes.Add(await PgBouncer.StartAsync(cluster, haproxy.WritePort, port));
            foreach (PgBouncer process in processes) await process.ListensAsync();
            await scenario(cluster, [.. processes]);
        }
        finally
        {
            foreach (PgBouncer process in processes) await process.DisposeAsync();
        }
    }
}
