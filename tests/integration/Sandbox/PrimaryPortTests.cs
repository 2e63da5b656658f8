using System.Net;
using System.Net.Sockets;
using Patroni.Raft.IntegrationTests.Api;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Sandbox;

public sealed class PrimaryPortTests : IDisposable
{
    private readonly SandboxProject project = new();

    public void Dispose() => project.Dispose();

    [Fact]
    public async Task Fixed_address_follows_the_primary_and_multi_host_clients_also_lose_an_acknowledgement()
    {
        int port = Ports.Free();
        File.WriteAllText(Path.Combine(project.Root, "app.sh"), $"""
            set -ex
            export PGCONNECT_TIMEOUT=60
            url='postgresql://postgres:for-ci@127.0.0.9:{port}/postgres'
            [ "$SANDBOX_PRIMARY_URL" = "$url?sslmode=disable" ]
            pg_isready -t 60 -h "$SANDBOX_PRIMARY_HOST" -p "$SANDBOX_PRIMARY_PORT"
            env -i "$(command -v psql)" -Xq "$url" -c 'CREATE TABLE t AS SELECT inet_server_port() AS port'
            touch "$SANDBOX_READY_FILE"
            attempts=1
            while psql -Xq "$DATABASE_URL&connect_timeout=60" -c 'INSERT INTO t VALUES (NULL)'; do attempts=$((attempts + 1)); done
            until [ -e "$SANDBOX_DONE_FILE" ]; do sleep 0.2; done
            psql -XqAt "$url" -c 'INSERT INTO t VALUES (inet_server_port())' \
              -c "SELECT 'result', count(DISTINCT port), count(*) - count(port) = $attempts FROM t"
            """);
        File.WriteAllText(Path.Combine(project.Root, "calm.yml"), "ttl: 60\npostgresql: {parameters: {wrok_mem: 1MB}}");
        BackgroundProgram sandbox = project.Start(
            $"env SANDBOX_PASSWORD=for-ci patroni-raft sandbox --config calm.yml --listen 127.0.0.9 --port {port} --wait-ready "
            + "--schedule lost-ack:0:300,switchover:0,lost-ack:0:0.1 --no-shrink --json report.json -- sh app.sh");
        await sandbox.EndsWithAsync(0);

        Assert.Equal("2|t", await sandbox.LineAsync("result|"));
        Assert.Equal([false, false, true], project.Report["runs"]![0]!["faults"]!.AsArray().Select(static fault => (bool)fault!["missed"]!));
        Assert.Contains("Warning: 1 of the lost-ack", sandbox.Output);
        Assert.Contains("wrok_mem", sandbox.Output);
    }

    // The occupied port ends each sandbox after it has printed its schedule, and before it starts a node.
    [Fact]
    public async Task Released_seeds_and_schedules_are_unchanged_and_an_occupied_port_is_refused()
    {
        using var occupant = new TcpListener(IPAddress.Loopback, 0);
        occupant.Start();
        string[] lines = Repository.Read("tests/integration/Sandbox/released-schedules.txt").TrimEnd().Split('\n')[1..];
        Assert.NotEmpty(lines);
        foreach (string[] released in lines.Select(static line => line.Split(" => ")))
        {
            BackgroundProgram sandbox = project.Start($"patroni-raft sandbox {released[0]} --port {((IPEndPoint)occupant.LocalEndpoint).Port}");
            await sandbox.EndsWithAsync(3);
            Assert.EndsWith($" {released[1]}.", await sandbox.LineAsync("Run 1"));
            Assert.Contains("--port", await sandbox.LineAsync("Error:"));
        }
    }
}
