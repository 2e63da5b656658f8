using Xunit;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>The example of <c>sandbox --help</c>, with a node-postgres client that reads DATABASE_URL.</summary>
public sealed class HelpExampleTests : IDisposable
{
    private readonly SandboxProject project = new();

    public HelpExampleTests()
    {
        File.WriteAllText(Path.Combine(project.Root, "app.cjs"), """
            const { Client } = require('pg');
            async function main() {
              while (!require('fs').existsSync(process.env.SANDBOX_DONE_FILE)) {
                const client = new Client({ connectionString: process.env.DATABASE_URL, query_timeout: 5000, connectionTimeoutMillis: 5000 });
                client.on('error', () => {});
                await client.connect().then(() => client.query('CREATE TABLE IF NOT EXISTS t (id int); INSERT INTO t VALUES (1)')).catch(() => {});
                client.end();
                await new Promise(resolve => setTimeout(resolve, 200));
              }
              process.exit(0);
            }
            main();
            """);
        string npm = Path.Combine(project.Root, "npm");
        File.WriteAllText(npm, "#!/bin/sh\nexec \"${SANDBOX_TEST_NODE:-node}\" app.cjs\n");
        File.SetUnixFileMode(npm, UnixFileMode.UserRead | UnixFileMode.UserExecute);
    }

    public void Dispose() => project.Dispose();

    [Fact]
    public async Task Example_works_and_its_faults_fire()
    {
        BackgroundProgram help = project.Start("patroni-raft help sandbox");
        await help.EndsWithAsync(0);
        string example = help.Output.Split('\n').Single(static line => line.EndsWith("npm test", StringComparison.Ordinal));
        await project.Start(example.Replace(" -- ", " --config dcs.yml --faults 0 --json report.json -- ")).EndsWithAsync(0);
        Assert.Equal([false, false], project.Report["runs"]![0]!["faults"]!.AsArray().Select(static fault => (bool)fault!["missed"]!));
    }

    [Fact]
    public async Task Rejected_URL_gets_a_hint()
    {
        BackgroundProgram sandbox = project.Start("patroni-raft sandbox --schedule none --no-shrink --wait-ready -- npm test");
        await sandbox.EndsWithAsync(1);
        await sandbox.LineAsync("  The command failed early");
    }

    [Fact]
    public async Task Fault_without_an_effect_fails_the_run_on_request()
    {
        await project.Start("patroni-raft sandbox --schedule lost-ack:0:0.1 --fail-on-miss --json report.json").EndsWithAsync(1);
        Assert.Equal("fault_missed", (string?)project.Report["runs"]![0]!["failure"]!["code"]);
    }
}
