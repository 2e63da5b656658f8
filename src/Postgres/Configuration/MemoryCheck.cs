namespace Patroni.Raft.Postgres.Configuration;

/// <summary>Finds out beforehand that PostgreSQL could not allocate its shared memory.</summary>
public static class MemoryCheck
{
    /// <summary>Why a machine cannot run with these parameters, and a setting that would help; null if nothing speaks against it.</summary>
    /// <param name="parameters">The server parameters.</param>
    /// <param name="meminfo">The text of <c>/proc/meminfo</c>.</param>
    /// <param name="isRunning">Whether the server runs, and would free its huge pages before the start.</param>
    public static (string Cause, string Remedy)? WhyTooSmall(
        IReadOnlyDictionary<string, string> parameters, string meminfo, bool isRunning = false)
    {
        long? Field(string name) => FieldOf(meminfo, name);

        string buffers = parameters.GetValueOrDefault("shared_buffers", "128MB");
        decimal? neededKb = ParameterValue.Bytes(buffers, "8kB") / 1024;
        if (neededKb >= Field("MemTotal") + Field("SwapTotal"))
        {
            return ($"shared_buffers is {buffers}, but this machine has {Field("MemTotal") >> 10} MiB of memory",
                "shared_buffers=SIZE");
        }
        long? hugeKb = Field(isRunning ? "HugePages_Total" : "HugePages_Free") * Field("Hugepagesize");
        bool needsHugePages = ParameterValue.ParseBool(parameters.GetValueOrDefault("huge_pages", "try")) == true
            && parameters.GetValueOrDefault("huge_page_size", "0") == "0";
        return needsHugePages && neededKb > hugeKb
            ? ($"huge_pages is on and shared_buffers is {buffers}, but only {hugeKb >> 10} MiB of huge pages are available",
                "huge_pages=try")
            : null;
    }

    private static long? FieldOf(string meminfo, string name) => meminfo.Split('\n')
        .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        .FirstOrDefault(words => words is [var key, _, ..] && key == name + ":") is { } found ? long.Parse(found[1]) : null;

    /// <summary>Why the kernel would kill the server once its buffers are in use, or null. The limit omits huge pages.</summary>
    internal static string? WhyOverLimit(IReadOnlyDictionary<string, string> parameters, string meminfo, long limitBytes)
    {
        string buffers = parameters.GetValueOrDefault("shared_buffers", "128MB");
        decimal? bytes = ParameterValue.Bytes(buffers, "8kB");
        bool usesHugePages = ParameterValue.ParseBool(parameters.GetValueOrDefault("huge_pages", "try")) != false
            && bytes <= FieldOf(meminfo, "HugePages_Total") * FieldOf(meminfo, "Hugepagesize") * 1024;
        return usesHugePages || bytes is null || bytes < limitBytes ? null
            : $"shared_buffers is {buffers}, but the service may use only {limitBytes >> 20} MiB of memory, so the kernel "
                + "would kill PostgreSQL under load; raise the limit of the unit or the container, or lower shared_buffers";
    }
}
