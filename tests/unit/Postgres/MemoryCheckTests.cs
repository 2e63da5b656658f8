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
}
