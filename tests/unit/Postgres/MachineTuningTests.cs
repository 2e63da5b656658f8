using Patroni.Raft.Postgres.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class MachineTuningTests
{
    [Theory]
    [InlineData(24_102, 2, 250, 16, "6GB 30MB 4GB 1")]
    [InlineData(24_031, 2, 250, 16, "6GB 30MB 4GB 1")]
    [InlineData(256, 1, 2, 16, "64MB 4MB 1GB 0")]
    [InlineData(1_030_000, 128, 30, 1024, "256GB 64MB 2GB 4")]
    public void Values_follow_the_machine(long memoryMb, int cores, long diskGb, long segmentMb, string expected)
    {
        var values = MachineTuning.Derive(new(memoryMb << 20, cores, diskGb << 30), connections: 100, workers: 8, segmentMb << 20);
        Assert.Equal(expected,
            $"{values["shared_buffers"]} {values["work_mem"]} {values["max_wal_size"]} {values["max_parallel_workers_per_gather"]}");
        Assert.DoesNotContain(values.Keys, EnforcedParameters.Contains);
    }

    [Theory]
    [InlineData("0::/db.slice/agent.service", "/sys/fs/cgroup/db.slice/memory.max", "1048576\n", 1)]
    [InlineData("0::/", "/sys/fs/cgroup/memory.high", "1048576\n", 1)]
    [InlineData("0::/", "/sys/fs/cgroup/memory.max", "max\n", 8)]
    [InlineData("4:memory:/docker/1", "/sys/fs/cgroup/memory/memory.limit_in_bytes", "2097152\n", 2)]
    public void Memory_is_limited_by_the_control_group_and_its_ancestors(string group, string file, string limit, long megabytes)
    {
        Dictionary<string, string> files = new()
        { ["/proc/meminfo"] = "MemTotal:    8192 kB\n", ["/proc/self/cgroup"] = group + "\n", [file] = limit };
        Assert.Equal(megabytes << 20, MachineSize.MemoryOf(path => files.GetValueOrDefault(path)));
    }
}
