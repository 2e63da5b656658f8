using System.Diagnostics;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class ExitAlarmTests
{
    [Fact]
    public async Task Reports_the_watched_process_once_and_a_replaced_one_never()
    {
        // Grandchildren, because the alarm would reap a child of this process.
        using var shell = Process.Start(new ProcessStartInfo("/bin/sh", ["-c", "sleep 600 & echo $!; sleep 600 & echo $!; wait"])
        { RedirectStandardOutput = true })!;
        try
        {
            using var first = await NextAsync(shell);
            using var second = await NextAsync(shell);
            int calls = 0;
            using var alarm = new ExitAlarm(() => Interlocked.Increment(ref calls));
            alarm.Watch(first.Id);
            alarm.Watch(second.Id);
            first.Kill();
            second.Kill();
            await shell.WaitForExitAsync();
            Assert.True(SpinWait.SpinUntil(() => Volatile.Read(ref calls) > 0, TimeSpan.FromMinutes(1)));
            alarm.Watch(second.Id);
            Assert.Equal(1, calls);

            alarm.Watch(first.Id);
            Assert.Equal(2, calls);
        }
        finally
        {
            shell.Kill(entireProcessTree: true);
        }
    }

    private static async Task<Process> NextAsync(Process shell) =>
        Process.GetProcessById(int.Parse((await shell.StandardOutput.ReadLineAsync())!, System.Globalization.CultureInfo.InvariantCulture));
}
