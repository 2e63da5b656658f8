using System.Globalization;

namespace Patroni.Raft.Tests.Shared;

/// <summary>Delays that use no processor time. All values are seconds.</summary>
/// <param name="Archive">Per call of <c>archive_command</c>.</param>
/// <param name="Restore">Per call of <c>restore_command</c>, also for a file that the archive lacks.</param>
/// <param name="Checkpoint">For the checkpoint that follows <see cref="ProductionProfile.DirtyPagesAsync"/>.</param>
/// <param name="Login">Per new connection. PostgreSQL accepts only whole seconds.</param>
/// <param name="Latency">The round trip between the two sites.</param>
internal sealed record Slowness(
    double Archive = 0, double Restore = 0, double Checkpoint = 0, int Login = 0, double Latency = 0)
{
    /// <summary>The environment variable that selects kinds of slowness, in the format of <see cref="Only"/>.</summary>
    public const string Variable = "PROFILE_SLOWNESS";

    private static readonly string[] Names = ["archive", "restore", "checkpoint", "login", "latency", "all", "none"];

    public static Slowness None { get; } = new();

    /// <summary>The slowness that a cluster must tolerate.</summary>
    public static Slowness Bounds { get; } = new(Archive: 20, Restore: 20, Checkpoint: 150, Login: 5, Latency: 0.3);

    /// <summary>Keeps the named kinds, as in <c>archive,login=2</c>. A number replaces the value of its kind.</summary>
    /// <exception cref="FormatException">A name or a number is invalid.</exception>
    public Slowness Only(string kinds)
    {
        string[][] named = [.. kinds.Split(',').Select(static kind => kind.Split('=', 2))];
        if (named.FirstOrDefault(static kind => !Names.Contains(kind[0])) is { } unknown)
            throw new FormatException($"There is no slowness '{unknown[0]}'. Choose from: {string.Join(", ", Names)}.");
        double Of(string name, double value) => named.LastOrDefault(kind => kind[0] == name || kind is ["all"]) switch
        {
            null => 0,
            [_, var seconds] => double.Parse(seconds, CultureInfo.InvariantCulture),
            _ => value,
        };
        return new(Of("archive", Archive), Of("restore", Restore), Of("checkpoint", Checkpoint),
            (int)Of("login", Login), Of("latency", Latency));
    }

    /// <summary>Draws values up to these. Each kind is absent, at its bound or in between, with equal chances.</summary>
    public Slowness Draw(Random random)
    {
        double UpTo(double bound) => Math.Round(bound * Math.Clamp((3 * random.NextDouble()) - 1, 0, 1), 2);
        return new(UpTo(Archive), UpTo(Restore), UpTo(Checkpoint), (int)Math.Round(UpTo(Login)), UpTo(Latency));
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture,
        $"archive={Archive},restore={Restore},checkpoint={Checkpoint},login={Login},latency={Latency}");
}
