using System.Text.Json.Nodes;
using System.Xml.Linq;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>The sandbox's faults take effect, and the reports show them.</summary>
public sealed class FaultTests : IDisposable
{
    private readonly SandboxProject project = new();

    public void Dispose() => project.Dispose();

    [Fact]
    public async Task Command_reaches_the_primary_before_and_after_a_host_crash()
    {
        File.WriteAllText(Path.Combine(project.Root, "app.sh"), """
            set -e
            psql -Xqc 'CREATE TABLE ports AS SELECT inet_server_port() AS port'
            patroni-raft list -d "$SANDBOX_API_URLS"
            touch "$SANDBOX_READY_FILE"
            until [ -e "$SANDBOX_DONE_FILE" ]; do sleep 0.2; done
            env -i "$(command -v psql)" -XqAt "$DATABASE_URL" -c 'INSERT INTO ports VALUES (inet_server_port())' -c "SELECT 'ports ' || count(DISTINCT port) FROM ports"
            """);
        BackgroundProgram sandbox = project.Start(
            "patroni-raft sandbox --config dcs.yml --schedule host-crash:0 --wait-ready --no-shrink --json report.json --junit report.xml -- sh app.sh",
            // Neither the nodes nor the command may follow these.
            new("PGHOSTADDR", "invalid"), new("PATRONI_POSTGRESQL_DATA_DIR", "/nonexistent"));
        await sandbox.EndsWithAsync(0);

        Assert.Equal("2", await sandbox.LineAsync("ports "));
        JsonNode fault = Assert.Single(project.Report["runs"]![0]!["faults"]!.AsArray())!;
        Assert.Equal(("host-crash", 0), ((string?)fault["fault"], (int?)fault["lost_commits"]));
        Assert.True((double)fault["outage_seconds"]! > 0);
        XElement suite = XDocument.Load(Path.Combine(project.Root, "report.xml")).Descendants("testsuite").Single();
        Assert.Equal(("1", "0"), ((string?)suite.Attribute("tests"), (string?)suite.Attribute("failures")));
        Assert.Empty(Directory.GetDirectories(project.Root, "patroni-sandbox-*"));
    }

    [Fact]
    public async Task Cancelled_commit_succeeds_and_is_reported()
    {
        File.WriteAllText(Path.Combine(project.Root, "strict.yml"), "{ttl: 30, synchronous_mode: true, synchronous_mode_strict: true}");
        File.WriteAllText(Path.Combine(project.Root, "app.sh"), """
            set -e
            sql() { psql -XqAt -c "$1"; }
            standbys() {
              for port in $(echo "$PGPORT" | tr , ' '); do
                psql -XqAt -h 127.0.0.1 -p "$port" -d target_session_attrs=any -c "SELECT $1 WHERE pg_is_in_recovery()"
              done
            }
            standbys 'pg_wal_replay_pause()'
            PGAPPNAME=app PGOPTIONS='-c synchronous_commit=remote_apply' psql -Xqc 'CREATE TABLE t ()' &
            until sql "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE application_name = 'app' AND wait_event = 'SyncRep'" | grep t
            do sleep 0.1; done
            wait $!
            standbys 'pg_wal_replay_resume()'
            """);
        BackgroundProgram sandbox = project.Start("patroni-raft sandbox --config strict.yml --faults 0 --once --json report.json -- sh app.sh");
        await sandbox.EndsWithAsync(0);
        Assert.Equal(1, (int?)project.Report["runs"]![0]!["cancelled_commits"]);
        Assert.Contains("canceling wait", await sandbox.LineAsync("Warning: PostgreSQL logged"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Lost_site_and_cut_link_lose_no_commit()
    {
        File.WriteAllText(Path.Combine(project.Root, "sites.yml"),
            "{ttl: 5, loop_wait: 1, retry_timeout: 1.5, synchronous_mode: true, synchronous_cross_site: remote_only}");
        await project.Start("patroni-raft sandbox --config sites.yml --sites east,west,north --schedule link-cut:0:6,site-lost:0 --no-shrink --json report.json")
            .EndsWithAsync(0);
        Assert.Equal([("link-cut", 0), ("site-lost", 0)],
            project.Report["runs"]![0]!["faults"]!.AsArray().Select(static fault => ((string)fault!["fault"]!, (int)fault["lost_commits"]!)));
    }

    [Fact]
    public async Task Failure_of_a_repeated_command_is_replayed_with_the_pending_fault()
    {
        // The pipeline ends only if its writer gets SIGPIPE.
        File.WriteAllText(Path.Combine(project.Root, "app.sh"), "while :; do echo; done 2>&- | head -1; psql -Xq -c 'CREATE TABLE once ()'");
        await project.Start("patroni-raft sandbox --schedule switchover:10 --no-shrink --json report.json -- sh app.sh").EndsWithAsync(1);
        Assert.Equal("command_failed", (string?)project.Report["runs"]![0]!["failure"]!["code"]);
        Assert.Contains("--schedule switchover:10 ", (string?)project.Report["replay"], StringComparison.Ordinal);
    }

    // During a cluster pause, the agent leaves a manually promoted standby running.
    [Fact]
    public async Task Second_primary_fails_the_run()
    {
        File.WriteAllText(Path.Combine(project.Root, "app.sh"), """
            set -e
            patroni-raft pause --wait
            node=$(patroni-raft list -f tsv | awk -F'\t' '$4 == "Quorum Standby" { print $2; exit }')
            sql() { psql -XqAt -h 127.0.0.1 -p "$(echo "$PGPORT" | cut -d, -f"${node#node}")" -d 'dbname=sandbox_workload target_session_attrs=any' -c "$1"; }
            sql 'SELECT pg_promote()'
            until [ "$(sql "SELECT count(*) FROM pulses WHERE node = '$node'")" -gt 5 ]; do sleep 0.2; done
            patroni-raft resume
            until patroni-raft reinit sandbox "$node" --force; do sleep 1; done
            """);
        await project.Start("patroni-raft sandbox --faults 0 --json report.json -- sh app.sh").EndsWithAsync(1);
        Assert.Equal("two_primaries", (string?)project.Report["runs"]![0]!["failure"]!["code"]);
    }

    [Fact]
    public async Task Synchronous_cluster_loses_no_commit_under_any_fault()
    {
        string[] faults = ["partition", "freeze", "agent-crash", "switchover", "postgres-crash"];
        await project.Start("patroni-raft sandbox --config dcs.yml --transport http --no-shrink --json report.json --schedule "
            + string.Join(',', faults.Select(static fault => fault + ":0"))).EndsWithAsync(0);

        JsonNode[] results = [.. project.Report["runs"]![0]!["faults"]!.AsArray()!];
        Assert.Equal(faults, results.Select(static result => (string?)result["fault"]));
        Assert.All(results, static result => Assert.Equal(0, (int?)result["lost_commits"]));
        Assert.All(results[..^1], static result => Assert.NotEqual((string?)result["node"], (string?)result["primary_after"]));
    }
}
