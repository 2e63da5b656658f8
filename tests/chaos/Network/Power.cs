using System.Globalization;

namespace Patroni.Raft.ChaosTests.Network;

/// <summary>
/// Asks the program <c>power</c>, which runs as root, for disks whose power can fail. Not there when the tests do not run as root.
/// </summary>
internal static class Power
{
    private static int requests;

    private static string? Root => Environment.GetEnvironmentVariable("CHAOS_POWER") is { Length: > 0 } given ? given : null;

    public static bool Exists => Root is not null;

    public static void Ask(string verb, string name, int megabytes, string path)
    {
        string id = Interlocked.Increment(ref requests).ToString(CultureInfo.InvariantCulture), ask = Path.Combine(Root!, "new." + id),
            answer = Path.Combine(Root!, "answer." + id);
        File.WriteAllText(ask, string.Create(CultureInfo.InvariantCulture, $"{verb} {name} {megabytes} {path} {Environment.ProcessId}\n"));
        File.Move(ask, Path.Combine(Root!, "ask." + id));
        for (int i = 0; !File.Exists(answer); i++)
        {
            if (i > 3000) throw new TimeoutException($"no answer to: {verb} {name}");
            Thread.Sleep(10);
        }
        string said = File.ReadAllText(answer);
        File.Delete(answer);
        if (said.Length > 0) throw new InvalidOperationException($"{verb} {name} at {path}: {said}");
    }
}
