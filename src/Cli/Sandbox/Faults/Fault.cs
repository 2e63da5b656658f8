using System.Globalization;

namespace Patroni.Raft.Cli.Sandbox.Faults;

/// <summary>The faults of the sandbox. A seed's schedule depends on this order.</summary>
internal enum FaultKind { HostCrash, PostgresCrash, Freeze, AgentCrash, Switchover, Partition, SiteLost, LinkCut, LostAck, Blackhole }

/// <summary>One fault of the primary. The text form is <c>KIND[:DELAY[:DURATION]]</c>, in seconds.</summary>
/// <param name="Kind">What happens.</param>
/// <param name="Delay">The seconds between a healthy cluster and the fault.</param>
/// <param name="Duration">
/// The seconds until a lasting fault ends. Null waits until another node is the primary.
/// For lost-ack, the longest wait for a commit.
/// </param>
internal sealed record Fault(FaultKind Kind, decimal Delay = 1, decimal? Duration = null)
{
    private const int LongestSeconds = 86_400;

    public static IReadOnlyList<string> Names { get; } =
        ["host-crash", "postgres-crash", "freeze", "agent-crash", "switchover", "partition", "site-lost", "link-cut", "lost-ack", "blackhole"];

    public string Name => Names[(int)Kind];

    /// <summary>Whether the fault acts on the clients' connections, which must then pass through the sandbox.</summary>
    public bool NeedsClientRelay => Kind is FaultKind.LostAck or FaultKind.Blackhole;

    /// <summary>The random faults without <c>--only</c>. Another kind here would change the schedule of every seed.</summary>
    public static FaultKind[] DefaultKinds(bool hasSites) =>
        [.. Enum.GetValues<FaultKind>().Where(kind => kind <= (hasSites ? FaultKind.LinkCut : FaultKind.Partition))];

    /// <summary>Whether the sandbox has to end the fault. The other faults are single events.</summary>
    public static bool Lasts(FaultKind kind) => kind is not (FaultKind.PostgresCrash or FaultKind.Switchover or FaultKind.LostAck);

    /// <exception cref="FormatException">The name is unknown.</exception>
    public static FaultKind ParseKind(string name) => Names.ToList().IndexOf(name.Trim()) is var index and >= 0
        ? (FaultKind)index : throw new FormatException($"'{name}' is not a fault. Use {string.Join(", ", Names)}.");

    /// <exception cref="FormatException">The text is invalid.</exception>
    public static Fault Parse(string text)
    {
        string[] parts = text.Split(':');
        FaultKind kind = ParseKind(parts[0]);
        return parts switch
        {
            [_] => new(kind),
            [_, var delay] => new(kind, Seconds(delay)),
            [_, var delay, var duration] when Lasts(kind) || kind == FaultKind.LostAck => new(kind, Seconds(delay), Seconds(duration)),
            [_, _, _] => throw new FormatException($"'{text}' has a duration, but {parts[0]} is a single event."),
            _ => throw new FormatException($"'{text}' is not of the form FAULT[:DELAY[:DURATION]]."),
        };
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Name}:{Delay}{(Duration is null ? "" : ":")}{Duration}");

    private static decimal Seconds(string text) =>
        decimal.TryParse(text.Trim(), NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out decimal seconds) && seconds <= LongestSeconds
            ? seconds : throw new FormatException($"'{text}' is not a number of seconds from 0 to {LongestSeconds}.");
}
