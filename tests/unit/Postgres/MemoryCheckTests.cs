using Patroni.Raft.Postgres.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>The configuration of a backup on a machine with 4 GiB of memory and 1 GiB of huge pages.</summary>
public sealed class MemoryCheckTests
{
    private const string Meminfo = "MemTotal:        4194304 kB\nSwapTotal:   0 kB\nHugePages_Free:      512\nHugepagesize:       2048 kB\n";

    [Theory]
    [InlineData("2GB", "try", true)]
    [InlineData("16GB", "try", false)]
    [InlineData("1048576", "off", false)]
    [InlineData("512MB", "on", true)]
    [InlineData("2GB", "on", false)]
    public void Shared_buffers_must_fit(string buffers, string hugePages, bool fits) => Assert.Equal(fits,
        MemoryCheck.WhyTooSmall(new Dictionary<string, string> { ["shared_buffers"] = buffers, ["huge_pages"] = hugePages }, Meminfo) is null);

    /// <summary>The limit of 512 MiB is on an ancestor of the agent's control group. It does not count huge pages.</summary>
    [Theory]
    [InlineData("256MB", "off", true)]
    [InlineData("768MB", "off", false)]
    [InlineData("768MB", "try", true)]
    [InlineData("2GB", "try", false)]
    public void Shared_buffers_must_fit_the_limit_of_the_control_group(string buffers, string hugePages, bool fits)
    {
        Dictionary<string, string> files = new()
        {
            ["/proc/meminfo"] = Meminfo + "HugePages_Total:     512\n",
            ["/proc/self/cgroup"] = "0::/database.slice/patroni-raft.service\n",
            ["/sys/fs/cgroup/database.slice/patroni-raft.service/memory.max"] = "max\n",
            ["/sys/fs/cgroup/database.slice/memory.max"] = $"{512 << 20}\n",
        };
        Dictionary<string, string> parameters = new() { ["shared_buffers"] = buffers, ["huge_pages"] = hugePages };
        Assert.Equal(fits, MemoryCheck.WhyOverLimit(parameters, files["/proc/meminfo"], MachineSize.MemoryOf(files.GetValueOrDefault)) is null);
    }
}
