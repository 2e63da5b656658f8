using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class FirstProcessTests
{
    [Fact]
    public async Task Its_child_gets_the_signals_and_its_exit_code_is_that_of_the_child()
    {
        string ready = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        Task<int> run = FirstProcess.RunAsync("/bin/sh", ["-c", $"sleep 600 & waited=$!; trap 'kill $waited; exit 9' HUP; : > {ready}; wait"]);
        Assert.True(SpinWait.SpinUntil(() => File.Exists(ready), TimeSpan.FromMinutes(1)));
        File.Delete(ready);
        Assert.Equal(0, Libc.Kill(Environment.ProcessId, Libc.SigHup));
        Assert.Equal(9, await run.WaitAsync(TimeSpan.FromMinutes(1)));
    }
}
