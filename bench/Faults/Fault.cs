using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.Bench.Profile;

namespace Patroni.Raft.Bench.Faults;

/// <summary>One row of the fault matrix.</summary>
/// <param name="Name">Selects the row after <c>--faults</c>.</param>
/// <param name="Title">Describes the fault in the table.</param>
/// <param name="InjectAsync">Causes the fault, calls <see cref="Trial.Begin"/>, and throws unless the fault took effect.</param>
internal sealed record Fault(string Name, string Title, Func<Trial, Task> InjectAsync)
{
    public static IReadOnlyList<Fault> All { get; } =
    [
        new("stopped", "SIGSTOP to all PostgreSQL processes of the primary", StopAllAsync),
        new("postmaster-stopped", "SIGSTOP to the postmaster only", StopPostmasterAsync),
        new("smart-shutdown", "SIGTERM to the postmaster", SmartShutdownAsync),
        new("unreachable", "A firewall drops packets to the primary's PostgreSQL port", BlockPortAsync),
        new("crash-loop", "A process of the primary is killed every 1.4 s", CrashLoopAsync),
        new("blocked-replay", "A query blocks replay on one standby, and the primary's host is lost", BlockReplayAsync),
        new("serializable", "The default isolation level is `serializable`, and the primary's host is lost", SerializableAsync),
    ];

    private static Task StopAllAsync(Trial trial)
    {
        Processes.Stop(trial.Primary.PostmasterId());
        foreach (int process in trial.Primary.PostgresProcesses) Processes.Stop(process);
        return BeginHangAsync(trial);
    }

    private static Task StopPostmasterAsync(Trial trial)
    {
        Processes.Stop(trial.Primary.PostmasterId());
        return BeginHangAsync(trial);
    }

    private static Task BlockPortAsync(Trial trial)
    {
        trial.Hosts.Network.BlockPort(ProfileHosts.NumberOf(trial.Primary), trial.Primary.PostgresPort);
        return BeginHangAsync(trial);
    }

    private static Task SmartShutdownAsync(Trial trial)
    {
        ProcessControl.Signal(trial.Primary.PostmasterId(), ProcessControl.SigTerm);
        trial.Begin();
        return RefusesAsync(trial.Primary, PostgresErrorCodes.CannotConnectNow);
    }

    private static Task CrashLoopAsync(Trial trial)
    {
        trial.Begin();
        int crashes = 0;
        trial.Continue(async cancellation =>
        {
            using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1.4));
            do
            {
                // Only a primary that has finished its recovery has a WAL writer.
                List<int> writers = ProcessControl.Where(static id => File.ReadAllText($"/proc/{id}/cmdline").Contains(": walwriter"));
                foreach (int writer in writers.Intersect(trial.Primary.PostgresProcesses))
                {
                    Processes.Kill(writer);
                    trial.Client.Interrupt(trial.Primary);
                    crashes++;
                }
            }
            while (await timer.WaitForNextTickAsync(cancellation));
        });
        return Wait.UntilAsync("three crashes", () => crashes >= 3, Trial.WatchSeconds);
    }

    private static async Task BlockReplayAsync(Trial trial)
    {
        HarnessNode standby = trial.Standbys.First();
        await trial.Primary.SqlAsync("CREATE TABLE report ()");
        await SetAsync(trial, "max_standby_streaming_delay", "-1");
        await UntilAsync(standby, "current_setting('max_standby_streaming_delay') = '-1' AND to_regclass('report') IS NOT NULL");
        await trial.HoldAsync(standby, "BEGIN; SELECT FROM report");
        await trial.Primary.SqlAsync("DROP TABLE report");
        await UntilAsync(standby, "EXISTS (SELECT FROM pg_locks WHERE NOT granted AND mode = 'AccessExclusiveLock')");
        LosePrimary(trial);
    }

    private static async Task SerializableAsync(Trial trial)
    {
        await SetAsync(trial, "default_transaction_isolation", "serializable");
        foreach (HarnessNode node in trial.Standbys) await RefusesAsync(node, PostgresErrorCodes.FeatureNotSupported);
        LosePrimary(trial);
    }

    private static async Task BeginHangAsync(Trial trial)
    {
        trial.Begin();
        Exception? error = await trial.Primary.ErrorOfAsync("SELECT 1", FaultClient.TimeoutSeconds);
        if (error is not (TimeoutException or { InnerException: TimeoutException }))
            throw new InvalidOperationException($"Expected a timeout, but got {error?.Message ?? "an answer"}.");
    }

    private static void LosePrimary(Trial trial)
    {
        trial.Begin();
        trial.Hosts.Lose(trial.Primary);
    }

    private static Task<ApiAnswer> SetAsync(Trial trial, string parameter, string value) =>
        Rest.SendAsync(HttpMethod.Patch, trial.Primary.ApiUrl + "/config",
            JsonNode.Parse($$"""{ "postgresql": { "parameters": { "{{parameter}}": "{{value}}" } } }"""));

    private static Task UntilAsync(HarnessNode node, string condition) =>
        Wait.UntilAsync($"{condition} on {node.Name}", async () => await node.TrySqlAsync($"SELECT {condition}") is true);

    private static Task RefusesAsync(HarnessNode node, string code) => Wait.UntilAsync($"the error {code} on {node.Name}",
        async () => await node.ErrorOfAsync("TABLE written", FaultClient.TimeoutSeconds) is PostgresException error
            && error.SqlState == code);
}
