namespace Patroni.Raft.Cli.Sandbox.Faults;

/// <summary>Generates, prints and shrinks lists of faults. Pure.</summary>
internal static class Schedule
{
    private const string Empty = "none";

    /// <summary>The same arguments give the same schedule on every machine.</summary>
    /// <param name="seed">Decides everything.</param>
    /// <param name="count">The number of faults.</param>
    /// <param name="kinds">The allowed kinds. Their order does not matter.</param>
    /// <param name="ttl">A third of the lasting faults end within 1.2 times this, before or during the failover. The others wait for the failover.</param>
    /// <param name="added">Inserted at random places in this order. They do not change the seed's other faults.</param>
    public static IReadOnlyList<Fault> Generate(
        long seed, int count, IEnumerable<FaultKind> kinds, TimeSpan ttl, IReadOnlyList<FaultKind>? added = null)
    {
        FaultKind[] allowed = [.. kinds.Distinct().Order()];
        ulong state = (ulong)seed;
        // SplitMix64, because .NET does not promise that Random keeps its sequence.
        int Below(int limit)
        {
            ulong mixed = state += 0x9E3779B97F4A7C15;
            mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9;
            mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
            return (int)((mixed ^ (mixed >> 31)) % (ulong)limit);
        }

        Fault Draw(FaultKind kind)
        {
            decimal delay = (5 + Below(26)) / 10m, duration = (1 + Below((int)(Math.Min(ttl.TotalSeconds, 3600) * 12))) / 10m;
            return new(kind, delay, Below(3) == 0 && Fault.Lasts(kind) ? duration : null);
        }

        List<Fault> faults = [];
        while (faults.Count < count) faults.Add(Draw(allowed[Below(allowed.Length)]));
        int[] places = [.. (added ?? []).Select(_ => Below(count + 1)).Order()];
        foreach ((int index, int place) in places.Index()) faults.Insert(place + index, Draw(added![index]));
        return faults;
    }

    public static string Format(IReadOnlyList<Fault> faults) => faults.Count == 0 ? Empty : string.Join(',', faults);

    /// <exception cref="FormatException">The text is invalid.</exception>
    public static IReadOnlyList<Fault> Parse(string text) => text == Empty ? [] : [.. text.Split(',').Select(Fault.Parse)];

    /// <summary>
    /// Removes faults from a failing schedule until the removal of any single fault makes it pass. Each trial takes a cluster, so large parts are
    /// removed first, and no schedule is tried twice.
    /// </summary>
    public static async Task<IReadOnlyList<Fault>> ShrinkAsync(IReadOnlyList<Fault> failing, Func<IReadOnlyList<Fault>, Task<bool>> fails)
    {
        HashSet<string> tried = [];
        for (bool isSmaller = true; isSmaller;)
        {
            isSmaller = false;
            foreach (IReadOnlyList<Fault> candidate in Smaller(failing).Where(candidate => tried.Add(Format(candidate))))
            {
                if (!await fails(candidate)) continue;
                (failing, isSmaller) = (candidate, true);
                break;
            }
        }
        return failing;
    }

    private static IEnumerable<IReadOnlyList<Fault>> Smaller(IReadOnlyList<Fault> faults)
    {
        // A run stops at its failure, so the last fault is the most likely cause.
        if (faults.Count > 1) yield return [faults[^1]];
        for (int size = (faults.Count + 1) / 2; size > 0; size /= 2)
        {
            for (int from = 0; from < faults.Count; from += size) yield return [.. faults.Take(from), .. faults.Skip(from + size)];
        }
    }
}
