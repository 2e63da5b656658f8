using System.Globalization;

namespace Patroni.Raft.StateMachine.Values;

/// <summary>Orders the versions of the program, such as 0.7.0 and 0.7.0-dev.812.g3ee1f79, as Semantic Versioning does.</summary>
public static class AgentVersions
{
    /// <summary>Whether <paramref name="version"/> comes before <paramref name="other"/>.</summary>
    public static bool IsOlder(string version, string other)
    {
        string[] left = version.Split('-', 2), right = other.Split('-', 2);
        if (CompareParts(left[0], right[0]) is not 0 and int order) return order < 0;
        // A pre-release comes before its release.
        return left.Length == 2 && (right.Length == 1 || CompareParts(left[1], right[1]) < 0);
    }

    private static int CompareParts(string left, string right)
    {
        string[] lefts = left.Split('.'), rights = right.Split('.');
        return lefts.Zip(rights, ComparePart).FirstOrDefault(static order => order != 0, lefts.Length - rights.Length);
    }

    private static int ComparePart(string left, string right) =>
        long.TryParse(left, CultureInfo.InvariantCulture, out long first)
        && long.TryParse(right, CultureInfo.InvariantCulture, out long second)
            ? first.CompareTo(second)
            : string.CompareOrdinal(left, right);
}
