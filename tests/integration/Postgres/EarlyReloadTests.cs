using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

public sealed class EarlyReloadTests
{
    [Fact]
    public async Task Reload_does_not_kill_a_postmaster_that_has_no_handlers_yet()
    {
        string program = Path.Combine(Directory.CreateTempSubdirectory().FullName, "postgres"), gate = program + ".closed";
        await File.WriteAllTextAsync(program, $"""
            #!/bin/sh
            case " $* " in *" -C "* | *" --version "*) ;; *) while [ -e {gate} ]; do sleep 0.05; done ;; esac
            exec {Product.PostgresBinaries}/postgres "$@"
            """);
        File.SetUnixFileMode(program, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        await using TestInstance server = await TestInstance.PrimaryAsync("early",
            settings => settings with { BinName = settings.BinName.SetItem("postgres", program) });
        await server.StopAsync();

        await File.WriteAllTextAsync(gate, "");
        Postmaster started = await server.StartAsync(LaunchMode.Primary, wait: false);
        Assert.IsType<SignalResult.Sent>(server.Controller.Reload());
        File.Delete(gate);

        await server.StatusAsync();
        Assert.Same(started, server.Controller.Current);
    }
}
