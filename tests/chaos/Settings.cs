using System.Globalization;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>How long and how hard a run is, from the environment; tests/chaos/run sets it.</summary>
internal static class Settings
{
    public static bool Has(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 };

    public static string Text(string name, string usual) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } given ? given : usual;

    /// <summary>CHAOS_ONLY restricts a run to a list of names.</summary>
    public static T[] Chosen<T>(IReadOnlyList<T> all, Func<T, string> name) => Has("CHAOS_ONLY")
        ? [.. Text("CHAOS_ONLY", "").Split(',').Select(wanted => Assert.Single(all, one => name(one) == wanted))]
        : [.. all];

    public static double Number(string name, double usual) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } given ? double.Parse(given, CultureInfo.InvariantCulture) : usual;
}
