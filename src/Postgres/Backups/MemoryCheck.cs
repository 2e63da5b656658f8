using Patroni.Raft.Postgres.Configuration;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Finds out before a long restore that PostgreSQL could not allocate its shared memory afterwards.</summary>
public static class MemoryCheck
{
    /// <summary>Why a machine cannot run with these parameters, with the next step; null if nothing speaks against it.</summary>
    /// <param name="parameters">The server parameters.</param>
    /// <param name="meminfo">The text of <c>/proc/meminfo</c>.</param>
    public static string? WhyTooSmall(IReadOnlyDictionary<string, string> parameters, string meminfo)
    {
        long? Field(string name) => meminfo.Split('\n').Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .FirstOrDefault(words => words is [var key, _, ..] && key == name + ":") is { } found ? long.Parse(found[1]) : null;

        string buffers = parameters.GetValueOrDefault("shared_buffers", "128MB");
        decimal? neededKb = ParameterValue.Bytes(buffers, "8kB") / 1024;
        if (neededKb >= Field("MemTotal") + Field("SwapTotal"))
        {
            return $"shared_buffers is {buffers}, but this machine has {Field("MemTotal") >> 10} MiB of memory. "
                + "Repeat the command with a smaller value: --pg shared_buffers=SIZE";
        }
        long? hugeKb = Field("HugePages_Free") * Field("Hugepagesize");
        bool needsHugePages = ParameterValue.ParseBool(parameters.GetValueOrDefault("huge_pages", "try")) == true
            && !parameters.ContainsKey("huge_page_size");
        return needsHugePages && neededKb > hugeKb
            ? $"huge_pages is on and shared_buffers is {buffers}, but this machine has {hugeKb >> 10} MiB of free huge pages. "
                + "Reserve more huge pages, or repeat the command with --pg huge_pages=try"
            : null;
    }
}
